package silomesh;

import java.lang.System.Logger;
import java.util.List;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;

/** The background threads of one client. They are daemons, so they never keep a stopping game alive. */
final class Workers {
    static final Logger LOG = System.getLogger("silomesh");

    /** How long an interrupted thread may still talk to the node, as it does to release a lock. */
    private static final long GRACE_MS = 250;
    private static final long STOP_MS = 2_000;
    private static final long ABORT_EVERY_MS = 20;

    private final Transport transport;
    private final Executor game;
    private final Set<Thread> running = ConcurrentHashMap.newKeySet();

    Workers(Transport transport, Executor game) {
        this.transport = transport;
        this.game = game;
    }

    Thread start(String name, Runnable task) {
        Thread thread = daemon(name, () -> {
            try {
                task.run();
            } finally {
                running.remove(Thread.currentThread());
            }
        });
        running.add(thread);
        thread.start();
        return thread;
    }

    /** Runs blocking work that {@link #stop} may end, and completes the future on the game's executor. */
    <T> CompletableFuture<T> submit(String name, Callable<T> work) {
        CompletableFuture<T> future = new CompletableFuture<>();
        start(name, completing(future, game, work));
        return future;
    }

    /** Like {@link #submit}, for work that must never be interrupted, such as writing a save. */
    static <T> CompletableFuture<T> detached(String name, Executor game, Callable<T> work) {
        CompletableFuture<T> future = new CompletableFuture<>();
        startDaemon(name, completing(future, game, work));
        return future;
    }

    List<Thread> running() {
        return List.copyOf(running);
    }

    /** Ends these threads. An interrupt does not end a read from a socket, so their connections are closed too. */
    void stop(List<Thread> threads) {
        List<Thread> others = threads.stream().filter(thread -> thread != Thread.currentThread()).toList();
        others.forEach(Thread::interrupt);
        join(others, GRACE_MS);
        for (long leftMs = STOP_MS; leftMs > 0 && others.stream().anyMatch(Thread::isAlive); leftMs -= ABORT_EVERY_MS) {
            for (Thread thread : others) {
                thread.interrupt();
                transport.abort(thread);
            }
            join(others, ABORT_EVERY_MS);
        }
    }

    /** Waits for threads to end. An interrupt is kept for later, because a shutdown has to finish either way. */
    static void join(List<Thread> threads, long timeoutMs) {
        long endNanos = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(timeoutMs);
        boolean wasInterrupted = false;
        for (Thread thread : threads) {
            while (thread.isAlive() && thread != Thread.currentThread() && endNanos - System.nanoTime() > 0) {
                try {
                    TimeUnit.NANOSECONDS.timedJoin(thread, endNanos - System.nanoTime());
                } catch (InterruptedException interrupted) {
                    wasInterrupted = true;
                }
            }
        }
        if (wasInterrupted) {
            Thread.currentThread().interrupt();
        }
    }

    /** Starts a thread that belongs to no client. */
    static Thread startDaemon(String name, Runnable task) {
        Thread thread = daemon(name, task);
        thread.start();
        return thread;
    }

    static Thread daemon(String name, Runnable task) {
        Thread thread = new Thread(task, "silo-mesh " + name);
        thread.setDaemon(true);
        return thread;
    }

    private static <T> Runnable completing(CompletableFuture<T> future, Executor game, Callable<T> work) {
        return () -> {
            try {
                T result = work.call();
                game.execute(() -> future.complete(result));
            } catch (InterruptedException closed) {
                game.execute(() -> future.completeExceptionally(SiloMeshClient.notConnected()));
            } catch (Exception | Error failure) {
                Throwable cause = SiloMeshException.unwrap(failure);
                game.execute(() -> future.completeExceptionally(cause));
            }
        };
    }
}
