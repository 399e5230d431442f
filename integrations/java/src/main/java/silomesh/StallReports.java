package silomesh;

import java.lang.System.Logger.Level;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;

/**
 * Tells the node of the transfers whose containers are empty or full. Such a transfer has nothing to ask for, and the
 * node would otherwise take its silence for an unloaded chunk or a crash.
 */
final class StallReports {
    /**
     * Most hoppers of a world are empty, so they report less often than they tick. The node waits three times as long.
     * The tasks run on the timer's thread, because on two cores the default executor starts a thread for each.
     */
    private static final Executor AFTER_PAUSE = CompletableFuture.delayedExecutor(2, TimeUnit.SECONDS, Runnable::run);

    /** The transfers whose report is under way. Each is removed a pause after the answer. */
    private final Set<String> reported = ConcurrentHashMap.newKeySet();

    /** Nobody waits for a report, so a node that is away does not fail a call that had nothing to move. */
    void add(String transfer, Supplier<CompletableFuture<?>> report) {
        if (reported.contains(transfer)) {
            return;
        }
        CompletableFuture<?> answer = report.get();
        reported.add(transfer);
        answer.whenComplete((result, failure) -> {
            if (failure != null) {
                Workers.LOG.log(Level.DEBUG, "the node has not taken the state of the transfer " + transfer, failure);
            }
            AFTER_PAUSE.execute(() -> reported.remove(transfer));
        });
    }
}
