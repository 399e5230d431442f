package silomesh;

import java.util.ArrayDeque;
import java.util.Deque;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;

/**
 * Runs the tasks of one session in order, on an executor that may change. The tasks stay here and the executor gets only
 * a turn for each, so none is stranded in a world that the player has left. Sessions on the client's own executor take
 * their turns in order with its other results.
 */
final class SessionThread implements Executor {
    private final SiloMeshClient client;
    private final Deque<Runnable> tasks = new ArrayDeque<>();
    /** Held while a task runs, so that the next executor waits for the previous one. */
    private final Object running = new Object();
    /** Whose turn holds {@code running}. */
    private GameThread runner;
    private GameThread target;
    private boolean hasEnded;

    /** Without an executor, the session uses that of the client. */
    SessionThread(SiloMeshClient client, Executor executor) {
        this.client = client;
        this.target = executor == null ? client.game() : client.game().on(executor);
    }

    @Override
    public void execute(Runnable task) {
        wake(add(task));
    }

    /** Runs a task ahead of those that are waiting. */
    void executeFirst(Runnable task) {
        GameThread thread;
        synchronized (this) {
            tasks.addFirst(task);
            thread = addTurn(target);
        }
        wake(thread);
    }

    void executeAfter(long delayMs, Runnable task) {
        CompletableFuture.delayedExecutor(delayMs, TimeUnit.MILLISECONDS, this).execute(task);
    }

    /** Queues a task, and returns the thread that the caller has to wake. */
    synchronized GameThread add(Runnable task) {
        tasks.add(task);
        return addTurn(target);
    }

    synchronized GameThread target() {
        return target;
    }

    /**
     * Runs a test as a task of this session, from within a task of {@code current}. Returns false without running it if the
     * session has moved to another executor.
     */
    boolean testOn(GameThread current, BooleanSupplier test) {
        try {
            synchronized (running) {
                runner = null;
                return target().hasExecutorOf(current) && test.getAsBoolean();
            }
        } finally {
            if (hasTasks()) {
                target().offer();
            }
        }
    }

    private synchronized boolean hasTasks() {
        return !tasks.isEmpty();
    }

    boolean isInTask() {
        return Thread.holdsLock(running);
    }

    void moveTo(Executor executor) {
        move(client.game().on(executor), false);
    }

    /** A player's own scheduler stops at the logout, so whatever remains goes to the client's executor. */
    void end() {
        move(client.game(), true);
    }

    /** Makes a call whose future completes on this thread. */
    CompletableFuture<Map<String, Object>> call(String name, Map<String, Object> fields) {
        Map<String, Object> operation = Json.fields("op", name);
        operation.putAll(fields);
        CompletableFuture<Map<String, Object>> future = new CompletableFuture<>();
        client.enqueue(Json.write(operation), this, (result, failure) -> {
            if (failure == null) {
                future.complete(result);
            } else {
                future.completeExceptionally(failure);
            }
        });
        return future;
    }

    private void move(GameThread next, boolean isLast) {
        synchronized (running) {
            synchronized (this) {
                boolean stays = hasEnded || next.hasExecutorOf(target);
                hasEnded |= isLast;
                if (stays) {
                    return;
                }
                if (target != client.game()) {
                    target.discardTasks();
                }
                target = next;
                tasks.forEach(task -> addTurn(next));
            }
        }
        wake(next);
    }

    /** A direct executor would take its lock inside {@code running}, so a task wakes another thread only when it ends. */
    private void wake(GameThread thread) {
        if (!Thread.holdsLock(running) || thread == runner) {
            thread.offer();
        }
    }

    private GameThread addTurn(GameThread thread) {
        return thread.add(() -> {
            synchronized (running) {
                Runnable task = nextFor(thread);
                if (task != null) {
                    runner = thread;
                    GameThread.run(task);
                }
            }
            if (target() != thread) {
                target().offer();
            }
        });
    }

    private synchronized Runnable nextFor(GameThread thread) {
        return thread == target ? tasks.poll() : null;
    }
}
