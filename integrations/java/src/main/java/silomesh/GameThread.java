package silomesh;

import java.lang.System.Logger.Level;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.locks.ReentrantLock;

/**
 * Hands tasks to the game's executor, in order and one at a time. It keeps them in a queue of its own, because a
 * scheduler may refuse work or drop what it has accepted, as Bukkit's does for a plugin that is being disabled.
 */
final class GameThread implements Executor {
    private static final long RETRY_MS = 100;

    private final Executor executor;
    private final Queue<Runnable> tasks = new ConcurrentLinkedQueue<>();
    private final ReentrantLock running = new ReentrantLock();
    private final AtomicBoolean isRetrying = new AtomicBoolean();
    private volatile Thread lastRunner;
    private volatile boolean hasWarned;
    private volatile boolean isClosed;

    GameThread(Executor executor) {
        this.executor = executor;
    }

    /** Never throws. */
    @Override
    public void execute(Runnable task) {
        tasks.add(task);
        offer();
    }

    void executeAll(Iterable<Runnable> more) {
        more.forEach(tasks::add);
        offer();
    }

    /** Queues a task for the next {@link #offer}. */
    GameThread add(Runnable task) {
        tasks.add(task);
        return this;
    }

    /** Drops the waiting tasks, which would be offered for ever to an executor that has shut down. */
    void discardTasks() {
        tasks.clear();
    }

    /** This thread if it has that executor, and otherwise a new one. */
    GameThread on(Executor other) {
        return other == executor ? this : new GameThread(other);
    }

    /** Another queue for the same executor. */
    GameThread sibling() {
        return new GameThread(executor);
    }

    /** Whether this is the thread on which the executor has last run a task. */
    boolean isCurrent() {
        return Thread.currentThread() == lastRunner || running.isHeldByCurrentThread();
    }

    boolean hasRun() {
        return lastRunner != null;
    }

    boolean hasExecutorOf(GameThread other) {
        return executor == other.executor;
    }

    void executeAfter(long delayMs, Runnable task) {
        CompletableFuture.delayedExecutor(delayMs, TimeUnit.MILLISECONDS, this).execute(task);
    }

    /** While the client is closed, a task that the executor refuses runs at once, as nothing else would run it. */
    void setClosed(boolean closed) {
        isClosed = closed;
    }

    /** Runs the waiting tasks here if this is the game's thread, or if the executor refuses them. */
    void runForClose() {
        if (Thread.currentThread() == lastRunner || !isAccepted()) {
            do {
                runWaiting();
            } while (!tasks.isEmpty());
        }
    }

    /** Asks the executor to run the queued tasks. */
    void offer() {
        if (isAccepted()) {
            return;
        }
        if (isClosed) {
            runWaiting();
        } else if (isRetrying.compareAndSet(false, true)) {
            CompletableFuture.delayedExecutor(RETRY_MS, TimeUnit.MILLISECONDS, Runnable::run).execute(() -> {
                isRetrying.set(false);
                if (!tasks.isEmpty()) {
                    offer();
                }
            });
        }
    }

    private boolean isAccepted() {
        try {
            executor.execute(() -> {
                lastRunner = Thread.currentThread();
                runWaiting();
            });
            return true;
        } catch (RuntimeException | Error refusal) {
            if (!hasWarned) {
                hasWarned = true;
                Workers.LOG.log(Level.WARNING, "results wait for the game's executor or for close(): " + refusal);
            }
            return false;
        }
    }

    private void runWaiting() {
        running.lock();
        try {
            for (int left = tasks.size(); left > 0; left--) {
                Runnable task = tasks.poll();
                if (task != null) {
                    run(task);
                }
            }
        } finally {
            running.unlock();
        }
    }

    static void run(Runnable task) {
        try {
            task.run();
        } catch (RuntimeException | Error failure) {
            Workers.LOG.log(Level.ERROR, "a callback of the game has failed", failure);
        }
    }
}
