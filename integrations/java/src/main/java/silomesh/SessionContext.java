package silomesh;

import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.function.UnaryOperator;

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
    private static final long AFTER_FAILURE_MS = 500;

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
        poll(name, pending -> fields, Map.of(), everyMs, then, failure -> false);
    }

    /** The same, with fields that depend on the {@code previous} answer. It also repeats the call after a failure that {@code isPassing} accepts. */
    void poll(
            String name,
            UnaryOperator<Map<String, Object>> fieldsAfter,
            Map<String, Object> previous,
            long everyMs,
            Consumer<Map<String, Object>> then,
            Predicate<Throwable> isPassing) {
        if (!isLive.getAsBoolean()) {
            return;
        }
        endIfFailed(thread.call(name, fieldsAfter.apply(previous)).handle((result, failure) -> {
            if (failure != null && !isPassing.test(failure)) {
                throw new CompletionException(failure);
            }
            if (failure != null || result.containsKey("pending")) {
                later(failure == null ? everyMs : AFTER_FAILURE_MS,
                        () -> poll(name, fieldsAfter, failure == null ? result : Map.of(), everyMs, then, isPassing));
            } else if (isLive.getAsBoolean()) {
                then.accept(result);
            }
            return null;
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
