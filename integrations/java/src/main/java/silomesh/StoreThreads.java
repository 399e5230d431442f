package silomesh;

import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;

/** The threads on which a client calls its {@link SaveStore}s. They are never interrupted, and end when idle. */
final class StoreThreads {
    /** A rush of logins must not use up the connections of a database. Each session queues at most one call. */
    private static final int MOST_THREADS = 8;
    private static final long WATCH_EVERY_MS = 250;

    /** The latest failure of calls that have all failed since this time. A single call may just have met a dead connection. */
    private record Outage(long sinceNanos, Exception cause, boolean isRepeated) {}

    private final ThreadPoolExecutor pool = new ThreadPoolExecutor(
            MOST_THREADS, MOST_THREADS, 1, TimeUnit.SECONDS, new LinkedBlockingQueue<>(),
            task -> Workers.daemon("store", task));
    private final LimitedCalls calls = new LimitedCalls("the store");
    private volatile Duration patience = Duration.ofSeconds(30);
    private volatile Outage outage;

    StoreThreads() {
        pool.allowCoreThreadTimeOut(true);
    }

    /** Repeats an attempt until it returns a value or throws. It holds no thread in between. */
    <T> CompletableFuture<T> repeat(long pauseMs, Callable<Optional<T>> attempt) {
        CompletableFuture<T> future = new CompletableFuture<>();
        Executor later = CompletableFuture.delayedExecutor(pauseMs, TimeUnit.MILLISECONDS, pool);
        pool.execute(new Runnable() {
            @Override
            public void run() {
                try {
                    attempt.call().ifPresentOrElse(future::complete, () -> later.execute(this));
                } catch (Exception | Error failure) {
                    future.completeExceptionally(failure);
                }
            }
        });
        return future;
    }

    <T> T limited(Callable<T> call) throws Exception {
        long beganNanos = System.nanoTime();
        try {
            T result = calls.call(patience, call, late -> {});
            outage = null;
            return result;
        } catch (Exception failure) {
            Outage known = outage;
            outage = new Outage(known == null ? beganNanos : known.sinceNanos(), failure, known != null);
            throw failure;
        }
    }

    /**
     * Calls {@code giveUp} if the work is still pending when it has waited out the patience, and all calls have failed for
     * that long. Its own attempts notice a store that refuses them, but on a silent one they queue behind those of every
     * other session, and would take that many times as long to fail.
     */
    void watchForOutage(CompletableFuture<?> work, Consumer<Exception> giveUp) {
        long beganNanos = System.nanoTime();
        Executor later = CompletableFuture.delayedExecutor(WATCH_EVERY_MS, TimeUnit.MILLISECONDS, Runnable::run);
        later.execute(new Runnable() {
            @Override
            public void run() {
                if (work.isDone()) {
                    return;
                }
                Outage known = outage;
                long nowNanos = System.nanoTime();
                boolean isOut = known != null && known.isRepeated();
                if (isOut && Math.min(nowNanos - beganNanos, nowNanos - known.sinceNanos()) > patience.toNanos()) {
                    giveUp.accept(known.cause());
                } else {
                    later.execute(this);
                }
            }
        });
    }

    /** How long one call of a store may take, and how long a login or a logout waits for a store that fails. */
    Duration patience() {
        return patience;
    }

    void setPatience(Duration limit) {
        patience = limit;
    }
}
