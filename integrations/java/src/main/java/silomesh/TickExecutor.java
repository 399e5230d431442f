package silomesh;

import java.time.Duration;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/**
 * An executor whose tasks the game runs on its own thread. Unlike a game's scheduler, it also works during shutdown.
 */
public final class TickExecutor implements Executor {
    private static final long LOOK_EVERY_MS = 10;

    private final BlockingQueue<Runnable> tasks = new LinkedBlockingQueue<>();

    /** Creates an executor without tasks. */
    public TickExecutor() {}

    @Override
    public void execute(Runnable task) {
        tasks.add(task);
    }

    /** Runs the tasks that are waiting now. Call it at the beginning of each tick. */
    public void runPending() {
        for (int left = tasks.size(); left > 0; left--) {
            Runnable task = tasks.poll();
            if (task != null) {
                task.run();
            }
        }
    }

    /**
     * Blocks and runs tasks until the future completes. It is meant for start-up and shutdown, when there are no ticks.
     */
    public <T> T await(CompletableFuture<T> future, Duration timeout)
            throws ExecutionException, InterruptedException, TimeoutException {
        long endNanos = System.nanoTime() + timeout.toNanos();
        while (!future.isDone() && System.nanoTime() - endNanos < 0) {
            Runnable task = tasks.poll(LOOK_EVERY_MS, TimeUnit.MILLISECONDS);
            if (task != null) {
                task.run();
            }
        }
        return future.get(0, TimeUnit.MILLISECONDS);
    }
}
