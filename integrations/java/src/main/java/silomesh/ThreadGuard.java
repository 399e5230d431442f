package silomesh;

import java.lang.System.Logger.Level;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BooleanSupplier;
import java.util.function.Function;
import java.util.function.Supplier;

/**
 * Keeps the calls of a session on its thread. An executor does not name its thread, so unless the game does, this guesses
 * that it is the one which ran the executor's last task. A wrong guess only delays a move or causes a warning.
 */
final class ThreadGuard {
    private static final int MOST_QUEUED = 65_536;

    private final SessionContext session;
    private final BooleanSupplier isGameThread;
    private final AtomicInteger queued = new AtomicInteger();

    ThreadGuard(SessionContext session) {
        this.session = session;
        this.isGameThread = session.options().isGameThread();
    }

    /** Makes a call here, or queues it in order for the session's thread. */
    <T> CompletableFuture<T> run(Supplier<CompletableFuture<T>> call) {
        if (isInPlace()) {
            return call.get();
        }
        if (queued.incrementAndGet() > MOST_QUEUED) {
            queued.decrementAndGet();
            String message = MOST_QUEUED + " calls are waiting for the thread of " + session.scope();
            return CompletableFuture.failedFuture(new SiloMeshException("OVERLOADED", message, true, false));
        }
        return CompletableFuture.supplyAsync(() -> {
            queued.decrementAndGet();
            return call.get();
        }, session.thread()).thenCompose(Function.identity());
    }

    /** For a call whose caller needs the result at once, so that it cannot be queued. */
    void check(String call) {
        if (isInPlace() || isGameThread == null && !session.thread().target().hasRun()) {
            return;
        }
        IllegalStateException misuse = new IllegalStateException(call + " of " + session.scope() + " was called on "
                + Thread.currentThread().getName() + ", where it can double or lose items; call it on the session's executor");
        if (isGameThread != null) {
            throw misuse;
        }
        if (session.client().warnedCalls().add(call)) {
            Workers.LOG.log(Level.WARNING, "a session is used off its thread, which requireThread would refuse", misuse);
        }
    }

    private boolean isInPlace() {
        SessionThread thread = session.thread();
        return !session.isLive().getAsBoolean()
                || thread.isInTask()
                || (isGameThread == null ? thread.target().isCurrent() : isGameThread.getAsBoolean());
    }
}
