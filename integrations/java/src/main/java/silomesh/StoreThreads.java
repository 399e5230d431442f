package silomesh;

import java.lang.System.Logger.Level;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;

/** The threads on which a client calls its {@link SaveStore}s. They are never interrupted, and end when idle. */
final class StoreThreads {
    /** A rush of logins must not use up the connections of a database. Each session queues at most one call. */
    private static final int MOST_THREADS = 8;

    private final ThreadPoolExecutor pool = new ThreadPoolExecutor(
            MOST_THREADS, MOST_THREADS, 1, TimeUnit.SECONDS, new LinkedBlockingQueue<>(),
            task -> Workers.daemon("store", task));
    private final Set<CompletableFuture<?>> lastSaves = ConcurrentHashMap.newKeySet();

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

    void awaitAtClose(CompletableFuture<?> lastSave) {
        lastSaves.add(lastSave);
        lastSave.whenComplete((done, failure) -> lastSaves.remove(lastSave));
    }

    /** Waits until these sessions have taken their last snapshots, and all last saves are over. */
    void awaitLastSaves(List<CompletableFuture<?>> closings, Duration timeout) {
        boolean isOver = CompletableFuture.allOf(closings.toArray(CompletableFuture<?>[]::new))
                .thenCompose(closed -> CompletableFuture.allOf(lastSaves.toArray(CompletableFuture<?>[]::new)))
                .handle((done, failure) -> true)
                .completeOnTimeout(false, timeout.toMillis(), TimeUnit.MILLISECONDS)
                .join();
        if (!isOver) {
            Workers.LOG.log(Level.WARNING, "the client has closed before the last save of some sessions was stored");
        }
    }
}
