package silomesh;

import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;

/**
 * What the parts of an {@link InventorySession} share. {@code end} ends the session with a failure, and {@code close} does
 * so with a closed save. {@code isIdle} says that the stamp includes every move that has begun.
 */
record SessionContext(
        SiloMeshClient client,
        Scope scope,
        SessionBuilder.Options options,
        SessionThread thread,
        BooleanSupplier isLive,
        BooleanSupplier isIdle,
        Consumer<Throwable> end,
        Consumer<Throwable> close) {

    /** Runs a task on the session's thread after a delay, unless the session has ended by then. */
    void later(long delayMs, Runnable task) {
        thread.executeAfter(delayMs, () -> {
            if (isLive.getAsBoolean()) {
                task.run();
            }
        });
    }

    /** Repeats a call while its answer is pending, and passes the result on unless the session has ended. */
    void poll(String name, Map<String, Object> fields, long everyMs, Consumer<Map<String, Object>> then) {
        if (!isLive.getAsBoolean()) {
            return;
        }
        endIfFailed(thread.call(name, fields).thenAccept(result -> {
            if (result.containsKey("pending")) {
                later(everyMs, () -> poll(name, fields, everyMs, then));
            } else if (isLive.getAsBoolean()) {
                then.accept(result);
            }
        }));
        client.flush();
    }

    void endIfFailed(CompletableFuture<?> step) {
        step.whenComplete((done, failure) -> {
            if (failure != null) {
                end.accept(SiloMeshException.unwrap(failure));
            }
        });
    }
}
