package silomesh;

import java.time.Duration;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Consumer;

/** Gives a time limit to calls that have none. An interrupt does not end a read from a socket, so a late call keeps its thread. */
final class LimitedCalls {
    private static final int MOST_THREADS = 256;

    private final String what;
    private final Executor threads;

    /** {@code what} is the subject of an error message. */
    LimitedCalls(String what) {
        this.what = what;
        this.threads = new ThreadPoolExecutor(
                0, MOST_THREADS, 1, TimeUnit.SECONDS, new SynchronousQueue<>(), task -> Workers.daemon("store call", task));
    }

    /** {@code discard} gets a result that arrives after the limit. */
    <T> T call(Duration limit, Callable<T> call, Consumer<T> discard) throws Exception {
        CompletableFuture<T> result = new CompletableFuture<>();
        try {
            threads.execute(() -> {
                try {
                    result.complete(call.call());
                } catch (Exception | Error failure) {
                    result.completeExceptionally(failure);
                }
            });
            return result.get(limit.toNanos(), TimeUnit.NANOSECONDS);
        } catch (ExecutionException failure) {
            if (failure.getCause() instanceof Error error) {
                throw error;
            }
            throw (Exception) failure.getCause();
        } catch (RejectedExecutionException full) {
            throw new TimeoutException(what + " has left " + MOST_THREADS + " calls unanswered");
        } catch (TimeoutException | InterruptedException late) {
            result.thenAccept(discard);
            throw late instanceof InterruptedException
                    ? late
                    : new TimeoutException(what + " has not answered within " + limit.toMillis() + " ms");
        }
    }
}
