package silomesh;

import java.lang.System.Logger.Level;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.BiConsumer;
import java.util.function.Supplier;

/** Decides when and how a session's save is written, and tells the node afterwards. It runs on the session's thread. */
abstract class Saver {
    static final long REPORT_EVERY_MS = 500;
    static final int LONGEST_PROBLEM = 400;
    private static final long IDLE_POLL_MS = 10;

    /** Why saves fail, and when the oldest unsaved move was made, or null. */
    private record Lag(String problem, Long sinceNanos) {}

    final SessionContext session;
    /** The stamp that matches the inventory, or null until the node has opened the session. */
    volatile Stamp kept;
    int savesInFlight;
    /** The result of the latest {@link #save}. */
    CompletableFuture<?> latestSave = CompletableFuture.completedFuture(null);
    /** The reconciliations that the inventory contains and the stored save lacks. */
    private final List<Map<String, Object>> unsaved = new ArrayList<>();
    /** Null unless it watches over this session. */
    private volatile Attendant attendant;
    private volatile Lag lag;
    private volatile Long recalledNanos;
    private volatile boolean isDeparting;
    private int failures;
    private long toldNanos;

    Saver(SessionContext session) {
        this.session = session;
    }

    /** Whether the session reads and writes the save itself, so that a login has to wait for the last one. */
    abstract boolean ownsSave();

    /** Passes the stored stamp to {@code open} on the session's thread, with further fields for {@code saves.open}. */
    abstract void load(BiConsumer<Stamp, Map<String, Object>> open);

    /** Whether loading took the save from another game that still had it open. */
    boolean hasOustedGame() {
        return false;
    }

    /** The node has opened the session, which is about to use the inventory. */
    void opened() {}

    void keep(Stamp stamp) {
        kept = stamp;
        attend();
    }

    /** Whether the stamp could hold a debt of this item too. */
    boolean hasRoomFor(Item item) {
        return true;
    }

    /** Whether a backup holds this session's moves. */
    boolean holdsMoves() {
        return false;
    }

    /** Completes on the session's thread when that hold has ended, in the order of the calls. */
    CompletableFuture<Void> afterHold() {
        return CompletableFuture.completedFuture(null);
    }

    /** Throws if no further move may begin for now. */
    void admitMove() {}

    /** A storage or a correction has given items, or taken them if negative. */
    void gained(Item item, long amount) {}

    /** When the oldest move was made that the stored save is known to lack, or null. */
    Long unsavedNanos() {
        return null;
    }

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

    /** Removes the live items after an unwanted end. An engine goes on saving its inventories, so they keep theirs. */
    void emptyInventory() {}

    /** The session has ended, and any last save has begun. */
    void ended() {
        leave(kept != null && !kept.isClosed());
    }

    /** Completes, on any thread, once the inventory and the stamp as they are now are durable. */
    abstract CompletableFuture<?> write();

    /** The inventory has got the outcome for a mark, of which the game and the node hear once it is saved. */
    void reconciled(Map<String, Object> reconciliation) {
        unsaved.add(reconciliation);
    }

    /** Saves, and then tells the node that the moves so far need never be undone. */
    final CompletableFuture<?> save() {
        return save(kept, this::write);
    }

    /** Like {@link #save()}, but a save that would be better off with others may wait for them. */
    CompletableFuture<?> saveSoon() {
        return save();
    }

    /** Like {@link #saveSoon}, for the last stamp of an inventory that is gone. The session ends meanwhile. */
    CompletableFuture<?> saveRemoval() {
        return save();
    }

    /** The node knows that a save with this stamp is stored. */
    void confirmed(Stamp stamp) {}

    /** Confirms a stamp once a write that contains it has completed. */
    final CompletableFuture<?> save(Stamp stamp, Supplier<CompletableFuture<?>> write) {
        List<Map<String, Object>> contained =
                unsaved.stream().filter(each -> !stamp.carried().contains(each.get("mark"))).toList();
        savesInFlight++;
        CompletableFuture<?> saving = CompletableFuture.completedFuture(stamp)
                .thenCompose(same -> write.get().thenApply(done -> same))
                .whenCompleteAsync((done, failure) -> {
                    savesInFlight--;
                    if (failure == null) {
                        failures = 0;
                        lag = null;
                    } else {
                        failed(SiloMeshException.unwrap(failure));
                    }
                }, session.thread())
                .thenCompose(stored -> confirm(stamp, contained));
        latestSave = saving;
        return saving;
    }

    /** Tells the node, and at intervals the game, which could otherwise spin by saving again from its listener. */
    final void failed(Throwable cause) {
        boolean isNews = lag == null;
        lag = new Lag(Json.shortened("saving fails with " + cause, LONGEST_PROBLEM), unsavedNanos());
        if (isNews && attendant != null && ownsSave()) {
            attendant.hurry();
        }
        if (failures == 0 || System.nanoTime() - toldNanos >= TimeUnit.MILLISECONDS.toNanos(REPORT_EVERY_MS)) {
            tell(cause);
        }
    }

    final void tell(Throwable cause) {
        toldNanos = System.nanoTime();
        if (++failures == 1) {
            Workers.LOG.log(Level.WARNING, "the save of " + session.scope() + " has failed", cause);
        }
        Duration unsaved = Duration.ofMillis(msSince(unsavedNanos()));
        SaveFailure failure = new SaveFailure(cause, failures, unsaved, !session.isLive().getAsBoolean());
        GameThread.run(() -> session.options().onSaveFailed().accept(failure));
    }

    /** This session's entry in {@code saves.attend}, if its saves fail. Any thread may ask. */
    final Optional<Map<String, Object>> describeFailure(String mark) {
        return Optional.ofNullable(lag)
                .map(now -> Json.fields("session", mark, "unsavedMs", msSince(now.sinceNanos()), "problem", now.problem()));
    }

    /**
     * Has the session's thread close it with a last save, or end it if the node has already given an engine's save to
     * another login. Only the attendant's thread calls it.
     */
    final void recall(SiloMeshException reason) {
        if (recalledNanos == null && !isDeparting) {
            recalledNanos = System.nanoTime();
            session.thread().execute(() -> (ownsSave() ? session.close() : session.end()).accept(reason));
        }
    }

    /** Has the session close once its moves in flight have ended, which no server could undo later. */
    final void depart() {
        if (!isDeparting) {
            isDeparting = true;
            session.thread().execute(this::closeOnceIdle);
        }
    }

    /** Whether the server is leaving the mesh, so that no move may begin. */
    final boolean isDeparting() {
        return isDeparting;
    }

    static SiloMeshException departureError() {
        return SiloMeshException.refused("SCOPE_CLOSED", "this server is leaving the mesh; log in on another one");
    }

    private void closeOnceIdle() {
        if (session.isIdle().getAsBoolean()) {
            session.close().accept(departureError());
        } else {
            session.later(IDLE_POLL_MS, this::closeOnceIdle);
        }
    }

    /** How long ago a login elsewhere asked for the save, if one has. */
    final Optional<Duration> sinceRecall() {
        return Optional.ofNullable(recalledNanos).map(nanos -> Duration.ofNanos(System.nanoTime() - nanos));
    }

    private void attend() {
        if (attendant == null && session.isLive().getAsBoolean()) {
            attendant = session.client().attendant();
            if (attendant != null) {
                attendant.add(kept.mark(), this);
            }
        }
    }

    /** Tells the node at once that a save with this stamp is stored. Any thread may call it. */
    final void announce(Stamp stored) {
        if (attendant != null) {
            attendant.stored(stored.mark(), stored.position());
        }
    }

    /** How a stamp names this game, or null if no login can reach it. */
    final Map<String, Object> holder() {
        return attendant == null ? null : attendant.holder();
    }

    /** The session will write nothing more. */
    final void leave(boolean isLeftOpen) {
        if (attendant != null) {
            attendant.remove(kept.mark(), isLeftOpen);
        }
    }

    private static long msSince(Long nanos) {
        return nanos == null ? 0 : TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - nanos);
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
                if (ownsSave()) {
                    report(Reconciliation.fromJson(each));
                }
            }
        }
        return session.thread().call("saves.confirm", Json.fields(
                "session", stamp.mark(),
                "position", stamp.position(),
                "closed", stamp.isClosed(),
                "settled", settled.isEmpty() ? null : settled))
                .thenRun(() -> confirmed(stamp));
    }
}
