package silomesh;

import java.lang.System.Logger.Level;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.BiConsumer;

/**
 * A save that the engine writes whenever it likes, so the inventory gets each new stamp at once. Its moves are confirmed
 * with the engine's whole autosaves. A save of this inventory alone would be newer than those of the plain chests and
 * the players with whom it has exchanged items, so one is asked for only at an arrival and at a departure.
 */
final class EngineSaver extends Saver {
    private static final long SAVE_AGAIN_MS = 1_000;
    /** The most that an NBT string holds. */
    private static final int MOST_STRING_BYTES = 65_535;
    /** Allows for the amount of a debt, its punctuation and the flags of a stamp. */
    private static final int ENTRY_BYTES = 64;

    private final Inventory inventory;
    private final String loaded;
    private final Autosaves autosaves;
    /** Completes once an autosave that has yet to begin is confirmed. It is null while nobody waits for one. */
    private final AtomicReference<CompletableFuture<Void>> awaited = new AtomicReference<>();
    /** The latest stamp that the node knows to be on disk. */
    private volatile Stamp confirmed;
    private volatile boolean hasMissedSave;
    private volatile boolean isRemoved;
    private Long unsavedNanos;
    private boolean isSavingAlone;
    private boolean hasReportedSize;

    EngineSaver(SessionContext session, Inventory inventory, String loaded) {
        super(session);
        this.inventory = inventory;
        this.loaded = loaded;
        this.autosaves = session.client().autosaves();
    }

    @Override
    boolean ownsSave() {
        return false;
    }

    @Override
    void load(BiConsumer<Stamp, Map<String, Object>> open) {
        open.accept(Stamp.parse(loaded), Map.of());
    }

    @Override
    void opened() {
        if (session.isLive().getAsBoolean()) {
            autosaves.add(this);
        }
    }

    @Override
    void keep(Stamp stamp) {
        String text = stamp.text();
        inventory.keep(text);
        super.keep(stamp);
        if (!hasReportedSize && !fits(text, 0)) {
            hasReportedSize = true;
            Workers.LOG.log(Level.ERROR, "the stamp of " + session.scope() + " has outgrown the 65,535 bytes of an NBT"
                    + " string. An engine that drops it loses the items in it; implement BinaryInventory");
        }
    }

    /** The player sees a correction long before the next autosave, so the game hears of it at once. */
    @Override
    void reconciled(Map<String, Object> reconciliation) {
        Reconciliation outcome = Reconciliation.fromJson(reconciliation);
        report(outcome);
        // The node releases the mark that it has loaded by itself, and has to hear only of carried ones and of failures.
        if (kept != null || outcome.outcome() != Reconciliation.Outcome.RECONCILED) {
            super.reconciled(reconciliation);
        }
    }

    @Override
    boolean hasRoomFor(Item item) {
        return kept.account().containsKey(item) || fits(kept.text() + item.json(), ENTRY_BYTES);
    }

    /** An unsaveable player could otherwise go on handing takes to others, which the next login undoes. */
    @Override
    void admitMove() {
        if (hasMissedSave) {
            throw overdue("the engine has failed to save " + session.scope() + ", which can move items again once it is saved");
        }
        if (unsavedNanos != null && autosaves.isOverdue(unsavedNanos)) {
            throw overdue("no autosave has had the moves of " + session.scope()
                    + " for 15 minutes; report each one with SiloMeshClient.autosave");
        }
    }

    @Override
    Long unsavedNanos() {
        return unsavedNanos;
    }

    @Override
    void moved() {
        if (unsavedNanos == null) {
            unsavedNanos = System.nanoTime();
        }
        if (session.options().savesAlone()) {
            saveAlone();
        }
    }

    @Override
    CompletableFuture<?> saveSoon() {
        if (session.options().savesAlone()) {
            return save();
        }
        return awaited.updateAndGet(waiting -> waiting == null ? new CompletableFuture<>() : waiting).copy();
    }

    @Override
    CompletableFuture<?> saveRemoval() {
        isRemoved = !session.options().savesAlone();
        // The inventory is gone, so nothing but a later autosave can make up for one that fails.
        return saveSoon().thenAccept(saved -> {}).exceptionallyCompose(failure -> isRemoved && hasMissedSave
                ? saveRemoval().thenAccept(saved -> {})
                : CompletableFuture.failedFuture(failure));
    }

    /**
     * Confirms the present stamp once an autosave that is about to begin has ended. Any thread may call it.
     *
     * @param missed the scopes that the autosave has failed to write
     * @return completes when this session has nothing more to do for that autosave, and never fails
     */
    CompletableFuture<?> follow(CompletableFuture<Set<Scope>> missed) {
        // In this order, the stamp includes every move that the waiting caller has seen.
        CompletableFuture<Void> waiting = awaited.getAndSet(null);
        Stamp stamp = kept;
        long begunNanos = System.nanoTime();
        CompletableFuture<?> followed = missed
                .handle((scopes, failure) -> failure == null && scopes.contains(session.scope())
                        ? overdue("the engine's autosave has missed " + session.scope())
                        : failure)
                .thenCompose(failure -> autosaved(stamp, begunNanos, failure));
        return followed.handle((done, failure) -> {
            if (waiting != null && failure == null) {
                waiting.complete(null);
            } else if (waiting != null) {
                waiting.completeExceptionally(SiloMeshException.unwrap(failure));
            }
            return null;
        });
    }

    @Override
    void ended() {
        super.ended();
        if (!isRemoved) {
            autosaves.remove(this);
            CompletableFuture<Void> waiting = awaited.getAndSet(null);
            if (waiting != null) {
                waiting.completeExceptionally(endedError());
            }
        }
    }

    /** A chest returns to a server that stays, and could not move again until a save had replaced a closed stamp. */
    @Override
    boolean closesStamp() {
        return session.scope().kind().equals("player") || isDeparting();
    }

    @Override
    CompletableFuture<?> finish(boolean isClosedByGame) {
        // The engine saves what it unloads, and the insertions would otherwise stay withheld until it loads that again.
        if (isClosedByGame && !isConfirmed(kept)) {
            save().exceptionally(failure -> {
                leave(true);
                return null;
            });
        }
        return CompletableFuture.completedFuture(null);
    }

    @Override
    CompletableFuture<?> write() {
        Stamp stamp = kept;
        long begunNanos = System.nanoTime();
        return CompletableFuture.completedFuture(null)
                .thenCompose(none -> inventory.save().thenApply(saved -> null))
                .whenComplete((saved, failure) -> written(stamp, begunNanos, failure));
    }

    @Override
    void confirmed(Stamp stamp) {
        confirmed = stamp;
        if (isRemoved && stamp.isClosed()) {
            autosaves.remove(this);
        }
    }

    /** Runs on the thread that has ended the autosave. */
    private CompletableFuture<Void> autosaved(Stamp stamp, long begunNanos, Throwable failure) {
        // The engine may have unloaded the inventory before the autosave has reached it, and its own last save may have failed.
        if (!isRemoved && !session.isLive().getAsBoolean()) {
            return CompletableFuture.failedFuture(endedError());
        }
        if (stamp == null || failure == null && !hasMissedSave && isConfirmed(stamp)) {
            return CompletableFuture.completedFuture(null);
        }
        written(stamp, begunNanos, failure);
        CompletableFuture<?> outcome =
                failure == null ? CompletableFuture.completedFuture(null) : CompletableFuture.failedFuture(failure);
        return CompletableFuture.completedFuture(null)
                .thenComposeAsync(none -> save(stamp, () -> outcome).thenAccept(done -> {}), session.thread())
                .whenComplete((done, refusal) -> {
                    if (failure == null && refusal != null) {
                        notConfirmed(SiloMeshException.unwrap(refusal));
                    }
                });
    }

    private void notConfirmed(Throwable refusal) {
        if (refusal instanceof SiloMeshException known && known.code().matches("SCOPE_CLOSED|INSTANCE_FENCED")) {
            autosaves.remove(this);
            session.end().accept(refusal);
        } else if (session.client().isConnected()) {
            Workers.LOG.log(Level.WARNING, "the autosave of " + session.scope() + " is not confirmed; the next one will be", refusal);
        }
    }

    /** Any thread may call it. */
    private void written(Stamp stamp, long begunNanos, Throwable failure) {
        hasMissedSave = failure != null;
        if (failure == null) {
            announce(stamp);
            session.thread().execute(() -> unsavedNanos = stamp.position().equals(kept.position()) ? null : begunNanos);
        }
    }

    private boolean isConfirmed(Stamp stamp) {
        Stamp known = confirmed;
        return known != null && known.position().equals(stamp.position()) && known.isClosed() == stamp.isClosed()
                && known.carried().equals(stamp.carried());
    }

    /** Saves until the node knows of the latest move. */
    private void saveAlone() {
        if (!isSavingAlone) {
            isSavingAlone = true;
            save().whenComplete((done, failure) -> session.later(failure == null ? 0 : SAVE_AGAIN_MS, () -> {
                isSavingAlone = false;
                if (!isConfirmed(kept)) {
                    saveAlone();
                }
            }));
        }
    }

    private SiloMeshException endedError() {
        return SiloMeshException.refused("SCOPE_CLOSED", "the session of " + session.scope() + " has ended before an autosave");
    }

    private static SiloMeshException overdue(String message) {
        return new SiloMeshException("SAVE_OVERDUE", message, true, false);
    }

    /** NBT uses modified UTF-8, in which each UTF-16 unit takes up to three bytes. */
    private boolean fits(String text, int moreBytes) {
        int room = MOST_STRING_BYTES - moreBytes;
        return inventory instanceof BinaryInventory
                || text.length() <= room / 3
                || text.chars().map(unit -> unit < 0x80 ? 1 : unit < 0x800 ? 2 : 3).sum() <= room;
    }
}
