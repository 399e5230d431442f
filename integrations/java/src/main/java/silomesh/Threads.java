package silomesh;

import java.lang.System.Logger;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;

/** The client's background threads. They are daemons, so they never keep a stopping game alive. */
final class Threads {
    static final Logger LOG = System.getLogger("silomesh");

    private Threads() {}

    static Thread start(String name, Runnable task) {
        Thread thread = new Thread(task, "silo-mesh " + name);
        thread.setDaemon(true);
        thread.start();
        return thread;
    }

    /** Runs blocking work on a thread of its own, and completes the future on the game's executor. */
    static <T> CompletableFuture<T> offThread(String name, Executor game, Callable<T> work) {
        CompletableFuture<T> future = new CompletableFuture<>();
        start(name, () -> {
            try {
                T result = work.call();
                game.execute(() -> future.complete(result));
            } catch (Exception | Error failure) {
                game.execute(() -> future.completeExceptionally(failure));
            }
        });
        return future;
    }
}
