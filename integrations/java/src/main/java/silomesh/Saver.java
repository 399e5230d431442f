package silomesh;

import java.lang.System.Logger.Level;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.function.BiConsumer;

/** Decides when and how a session's save is written, and tells the node afterwards. It runs on the session's thread. */
abstract class Saver {
    final SessionContext session;
    /** The stamp that matches the inventory, or null until the node has opened the session. */
    Stamp kept;
    int savesInFlight;
    /** The reconciliations that the inventory contains and the stored save lacks. */
    private final List<Map<String, Object>> unsaved = new ArrayList<>();

    Saver(SessionContext session) {
        this.session = session;
    }

    /** Passes the stored stamp to {@code open} on the session's thread, with further fields for {@code saves.open}. */
    abstract void load(BiConsumer<Stamp, Map<String, Object>> open);

    /** The node has opened the session, which is about to use the inventory. */
    void opened() {}

    void keep(Stamp stamp) {
        kept = stamp;
    }

    /** Whether the stamp could hold a debt of this item too. */
    boolean hasRoomFor(Item item) {
        return true;
    }

    /** Throws if no further move may begin for now. */
    void admitMove() {}

    /** The stamp includes one more move. */
    abstract void moved();

    /** Whether the last stamp should say that the session was closed. */
    abstract boolean closesStamp();

    /** Writes a last save if one is due. The session counts as ended once the future completes. */
    abstract CompletableFuture<?> finish(boolean isClosedByGame);

    /** Takes the place of {@link #finish} while a method of the inventory runs, when no snapshot would match the stamp. */
    CompletableFuture<?> finishWithinMove() {
        return CompletableFuture.completedFuture(null);
    }

    /** Completes, on any thread, once the inventory and the stamp as they are now are durable. */
    abstract CompletableFuture<?> write();

    final void reconciled(Map<String, Object> reconciliation) {
        unsaved.add(reconciliation);
    }

    /** Saves, and then tells the node that the moves so far need never be undone. */
    final CompletableFuture<?> save() {
        Stamp stamp = kept;
        List<Map<String, Object>> contained = List.copyOf(unsaved);
        savesInFlight++;
        return CompletableFuture.completedFuture(stamp)
                .thenCompose(same -> write().thenApply(done -> same))
                .whenCompleteAsync((done, failure) -> {
                    savesInFlight--;
                    if (failure != null) {
                        Workers.LOG.log(Level.WARNING, "the save of " + session.scope() + " has failed", failure);
                    }
                }, session.thread())
                .thenCompose(stored -> confirm(stamp, contained));
    }

    final void report(Reconciliation reconciliation) {
        if (reconciliation.outcome() != Reconciliation.Outcome.RECONCILED) {
            String message = "the save of {0} was loaded although items may be doubled or lost: {1}";
            Workers.LOG.log(Level.WARNING, message, session.scope(), reconciliation.outcome());
        }
        if (reconciliation.isWorthTelling()) {
            session.thread().execute(() -> session.options().onReconciled().accept(reconciliation));
        }
    }

    private CompletableFuture<?> confirm(Stamp stamp, List<Map<String, Object>> contained) {
        List<Map<String, Object>> settled = new ArrayList<>();
        for (Map<String, Object> each : contained) {
            if (unsaved.remove(each)) {
                settled.add(Json.fields("mark", each.get("mark"), "outcome", each.get("outcome")));
                report(Reconciliation.fromJson(each));
            }
        }
        return session.thread().call("saves.confirm", Json.fields(
                "session", stamp.mark(),
                "position", stamp.position(),
                "closed", stamp.isClosed(),
                "settled", settled.isEmpty() ? null : settled));
    }
}
