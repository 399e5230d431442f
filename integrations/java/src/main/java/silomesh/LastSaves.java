package silomesh;

import java.lang.System.Logger.Level;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;

/** The logouts of a client that a {@link SaveStore} has yet to take. */
final class LastSaves {
    /** The most logouts that outlast a store's absence, and the most bytes that they may have together. */
    private static final int MOST_HELD = 16_384;
    private static final long MOST_HELD_BYTES = 128L * 1024 * 1024;
    private static final int MOST_UNSAVED = 65_536;

    private final Map<CompletableFuture<?>, Scope> writes = new ConcurrentHashMap<>();
    /** Each with a token of its logout. An entry goes with that save or the scope's next one, and the oldest gives way. */
    private final Map<Scope, Object> unsaved = new LinkedHashMap<>();
    private int held;
    private long heldBytes;

    /** Returns the task that frees the place again, or null if there is none. */
    synchronized Runnable hold(long bytes) {
        if (held >= MOST_HELD || heldBytes + bytes > MOST_HELD_BYTES) {
            return null;
        }
        count(1, bytes);
        return () -> count(-1, -bytes);
    }

    synchronized void lacks(Scope scope, Object logout) {
        unsaved.put(scope, logout);
        if (unsaved.size() > MOST_UNSAVED) {
            unsaved.remove(unsaved.keySet().iterator().next());
        }
    }

    synchronized void settled(Scope scope, Object logout) {
        unsaved.remove(scope, logout);
    }

    /** A later session has the save. */
    synchronized void reopened(Scope scope) {
        unsaved.remove(scope);
    }

    synchronized List<Scope> unsaved() {
        return List.copyOf(unsaved.keySet());
    }

    /** Whether a logout of this normalized scope may still write. */
    boolean isWriting(Scope scope) {
        return writes.containsValue(scope);
    }

    void awaitAtClose(Scope scope, CompletableFuture<?> write) {
        writes.put(write, scope);
        write.whenComplete((done, failure) -> writes.remove(write));
    }

    /** Waits until these sessions have taken their last snapshots, and all last saves are over. */
    void await(List<CompletableFuture<?>> closings, Duration timeout) {
        boolean isOver = CompletableFuture.allOf(closings.toArray(CompletableFuture<?>[]::new))
                .thenCompose(closed -> CompletableFuture.allOf(writes.keySet().toArray(CompletableFuture<?>[]::new)))
                .handle((done, failure) -> true)
                .completeOnTimeout(false, timeout.toMillis(), TimeUnit.MILLISECONDS)
                .join();
        if (!isOver || !unsaved().isEmpty()) {
            Workers.LOG.log(Level.WARNING, "the client has closed without the last save of some sessions: " + unsaved());
        }
    }

    private synchronized void count(int logouts, long bytes) {
        held += logouts;
        heldBytes += bytes;
    }
}
