package silomesh;

import java.lang.ref.WeakReference;
import java.util.HashMap;
import java.util.Map;
import java.util.WeakHashMap;
import java.util.concurrent.CompletableFuture;

/** What the {@link SaveSession}s of a client need to know about each other, and about its writes. */
final class ManualSaves {
    /** The newest save of each scope that is still under way. */
    private final Map<Scope, CompletableFuture<Void>> pending = new HashMap<>();
    /**
     * The scopes without a write since their last mark, each with the instance of the session that asked for it. An
     * entry goes with that session, which a plugin need not close.
     */
    private final Map<Scope, WeakReference<Scope>> unchanged = new WeakHashMap<>();

    synchronized void saving(Scope scope, CompletableFuture<Void> save) {
        CompletableFuture<Void> over = save.exceptionally(failure -> null);
        pending.put(scope, over);
        over.thenRun(() -> forget(scope, over));
    }

    synchronized CompletableFuture<Void> afterSaves(Scope scope) {
        return pending.getOrDefault(scope, CompletableFuture.completedFuture(null));
    }

    synchronized void marking(Scope ofSession) {
        unchanged.remove(ofSession);
        unchanged.put(ofSession, new WeakReference<>(ofSession));
    }

    synchronized boolean isUnchanged(Scope ofSession) {
        WeakReference<Scope> marked = unchanged.get(ofSession);
        return marked != null && marked.get() == ofSession;
    }

    synchronized void writingIn(Scope scope) {
        unchanged.remove(scope);
    }

    /** For a write whose scopes the client does not parse. */
    synchronized void writingAnywhere() {
        unchanged.clear();
    }

    private synchronized void forget(Scope scope, CompletableFuture<Void> save) {
        pending.remove(scope, save);
    }
}
