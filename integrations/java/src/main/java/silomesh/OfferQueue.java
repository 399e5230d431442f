package silomesh;

import java.util.ArrayDeque;
import java.util.Deque;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;

/**
 * Runs a session's offers to each transfer in turn. A preview reserves nothing, so overlapping offers would all extract what
 * only one of them may move. It is used on the session's thread.
 */
final class OfferQueue {
    /** Enough for one offer for each slot of a large chest. */
    private static final int MOST_WAITING = 64;

    /** By transfer, while it has unfinished offers. */
    private final Map<String, Deque<CompletableFuture<Long>>> unfinished = new HashMap<>();

    /** An offer that finds the queue full moves nothing, like one that exceeds the rate. */
    CompletableFuture<Long> add(String transfer, Supplier<CompletableFuture<Long>> offer) {
        Deque<CompletableFuture<Long>> queue = unfinished.computeIfAbsent(transfer, first -> new ArrayDeque<>());
        if (queue.size() >= MOST_WAITING) {
            return CompletableFuture.completedFuture(0L);
        }
        CompletableFuture<Long> previous = queue.isEmpty() ? CompletableFuture.completedFuture(0L) : queue.getLast();
        CompletableFuture<Long> result = previous.exceptionally(failure -> 0L).thenCompose(moved -> offer.get());
        queue.add(result);
        result.whenComplete((moved, failure) -> {
            queue.remove(result);
            if (queue.isEmpty()) {
                unfinished.remove(transfer, queue);
            }
        });
        return result.copy();
    }
}
