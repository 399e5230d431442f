package silomesh;

import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.BiConsumer;

/** A save in a {@link SaveStore}. Another server may claim it at any time, so it is written after every move. */
final class StoreSaver extends Saver {
    private static final Duration AUTOSAVE = Duration.ofSeconds(30);
    /** The login has already waited in the store, so an owner that is there gets only the time to answer. */
    private static final long OWNER_SILENT_MS = 500;
    private static final long REPLICATION_WAIT_MS = 250;
    private static final int MOST_HELD_MOVES = 10_000;

    private final StoredInventory inventory;
    private final ScopeStore store;
    private final StoreWriter writer;
    private final Outflow outflow;
    private final Duration takeOverAfter;
    private final RefusedState refused = new RefusedState();
    private byte[] loadedState;
    private Stamp loadedStamp;
    private boolean hasOustedGame;
    /** The balance of the newest snapshot that the writer was given. */
    private Outflow.Balance sent;
    /** When the oldest move was made that no snapshot has, or null. */
    private Long uncapturedNanos;
    /** The same for the new moves of each unfinished write, in order. The writer runs one write and queues one. */
    private final Map<CompletableFuture<?>, Long> capturedNanos = new LinkedHashMap<>();
    /** The latest write, which has failed at once if its snapshot has. */
    private CompletableFuture<?> written = CompletableFuture.completedFuture(null);
    /** Whether the writer has a snapshot from the end of the session. */
    private boolean hasLastSnapshot;
    /** Whether the game has thrown in place of that snapshot. */
    private boolean lacksLastSnapshot;
    private boolean isWatching;
    /** Completes with the latest hold of a backup. */
    private volatile CompletableFuture<?> released = CompletableFuture.completedFuture(null);
    /** The moves that wait for it, oldest first. */
    private final Deque<CompletableFuture<Void>> heldMoves = new ArrayDeque<>();
    private boolean isResuming;
    /** Completes once the session has ended, and the client knows what has become of its last save. */
    private final CompletableFuture<Void> over = new CompletableFuture<>();

    StoreSaver(SessionContext session, StoredInventory inventory, SaveStore store) {
        super(session);
        this.inventory = inventory;
        this.store = new ScopeStore(store, session.scope(), session.client().storeThreads());
        this.writer = new StoreWriter(this.store, session, this::sinceRecall);
        this.outflow = new Outflow(inventory);
        this.takeOverAfter = session.options().takeOverAfter();
    }

    @Override
    boolean ownsSave() {
        return true;
    }

    @Override
    void load(BiConsumer<Stamp, Map<String, Object>> open) {
        Long silentMs = takeOverAfter == null ? null : OWNER_SILENT_MS;
        StoreClaim claiming = new StoreClaim(session, store);
        CompletableFuture<SaveStore.Save> claim = claiming.run();
        claim.whenCompleteAsync((done, failure) -> session.endIfFailed(claim.thenAccept(save -> {
            loadedState = save.state();
            hasOustedGame = claiming.hasOustedGame();
            writer.claimed(save);
            loadedStamp = Stamp.parse(save.stamp());
            open.accept(loadedStamp, Json.fields(
                    "claimed", true, "takeOverAfterMs", silentMs, "withholdUnsaved", true));
        })), session.thread());
    }

    @Override
    boolean hasOustedGame() {
        return hasOustedGame;
    }

    @Override
    void opened() {
        session.client().lastSaves().reopened(session.scope());
        inventory.apply(loadedState);
        loadedState = null;
        autosaveLater();
    }

    /** Any thread may call it. */
    void holdMoves(CompletableFuture<?> hold) {
        released = hold;
        hold.thenRunAsync(this::resumeMoves, session.thread());
    }

    /** Keeps all snapshots from now on out of the store until the hold ends. */
    void holdWrites(CompletableFuture<?> hold) {
        writer.holdUntil(hold);
    }

    /** Takes the snapshot of a backup, unless the last one is taken, and completes once the node knows that it is stored. */
    CompletableFuture<?> fixSnapshot(CompletableFuture<?> hold) {
        if (!session.isLive().getAsBoolean()) {
            return latestSave;
        }
        CompletableFuture<?> saved = save();
        holdWrites(hold);
        return saved;
    }

    @Override
    boolean holdsMoves() {
        return !released.isDone() || !heldMoves.isEmpty() && !isResuming;
    }

    @Override
    CompletableFuture<Void> afterHold() {
        if (heldMoves.size() >= MOST_HELD_MOVES) {
            String message = MOST_HELD_MOVES + " moves of " + session.scope() + " are waiting for a backup";
            return CompletableFuture.failedFuture(new SiloMeshException("OVERLOADED", message, true, false));
        }
        heldMoves.add(new CompletableFuture<>());
        return heldMoves.getLast();
    }

    private void resumeMoves() {
        isResuming = true;
        while (released.isDone() && !heldMoves.isEmpty()) {
            heldMoves.poll().complete(null);
        }
        isResuming = false;
    }

    @Override
    void admitMove() {
        Long unsavedNanos = unsavedNanos();
        if (takeOverAfter != null && unsavedNanos != null && System.nanoTime() - unsavedNanos > takeOverAfter.toNanos()) {
            String message = "an earlier move of " + session.scope() + " is not saved yet; the store is slow or away";
            throw new SiloMeshException("SAVE_OVERDUE", message, true, false);
        }
    }

    @Override
    void gained(Item item, long amount) {
        outflow.gained(item, amount);
    }

    @Override
    void moved() {
        if (uncapturedNanos == null) {
            uncapturedNanos = System.nanoTime();
            session.thread().execute(this::saveMoves);
        }
    }

    @Override
    boolean closesStamp() {
        return true;
    }

    /** A session that has failed saves too, since nobody else keeps what the player has done. */
    @Override
    CompletableFuture<?> finish(boolean isClosedByGame) {
        if (writer.tail().isCompletedExceptionally()) {
            outflow.capture(null, kept);
            GameThread.run(() -> outflow.capture(inventory.snapshot(), kept));
            return written;
        }
        GameThread.run(inventory::beforeLastSave);
        save();
        if (!hasLastSnapshot) {
            // The game may repair the state from its listener, and has discarded the player by any later time.
            written.whenComplete((done, failure) -> tell(failure));
            save();
        }
        if (!hasLastSnapshot) {
            lacksLastSnapshot = true;
            outflow.capture(null, kept);
        }
        store.threads().watchForOutage(written, cause -> writer.delayed().completeExceptionally(store.explained(cause)));
        return CompletableFuture.anyOf(written.thenCompose(done -> over), writer.delayed());
    }

    @Override
    CompletableFuture<?> finishWithinMove() {
        String message = session.scope() + " keeps its previous save, because it was closed from within a method of its"
                + " inventory; close it in a later task";
        return CompletableFuture.failedFuture(SiloMeshException.refused("SAVE_CALLBACK_FAILED", message));
    }

    @Override
    void ended() {
        LastSaves lastSaves = session.client().lastSaves();
        Object logout = new Object();
        boolean isComplete = hasLastSnapshot || kept.isClosed() && !written.isCompletedExceptionally();
        if (writer.hasSaved()) {
            lastSaves.lacks(session.scope(), logout);
        }
        lastSaves.awaitAtClose(store.scope(), over);
        writer.tail().whenComplete((done, failure) -> {
            boolean isStored = failure == null && isComplete;
            if (isStored || isFenced(failure) && !writer.isReverted()) {
                lastSaves.settled(session.scope(), logout);
            }
            if (isFenced(failure)) {
                session.thread().execute(this::reportOutflow);
            } else if (failure == null && lacksLastSnapshot && sent != null) {
                session.thread().execute(() -> {
                    outflow.stored(sent);
                    reportOutflow();
                });
            }
            leave(!isStored || !kept.isClosed());
            over.complete(null);
        });
    }

    @Override
    void emptyInventory() {
        GameThread.run(() -> Map.copyOf(inventory.itemCounts()).forEach((item, count) -> {
            if (count > 0) {
                GameThread.run(() -> inventory.extract(item, count));
            }
        }));
    }

    @Override
    CompletableFuture<?> write() {
        boolean isLive = session.isLive().getAsBoolean();
        watchLater();
        byte[] state;
        Outflow.Balance balance;
        try {
            state = inventory.snapshot().clone();
            balance = outflow.capture(state, kept);
        } catch (RuntimeException | Error failure) {
            refused.snapshotFailed(failure);
            written = CompletableFuture.failedFuture(failure);
            return written;
        }
        CompletableFuture<?> write = writer.write(state, stamp(), replicated());
        if (unsavedNanos() != null) {
            Stamp contained = kept;
            write.thenRun(() -> announce(contained));
        }
        sent = balance;
        hasLastSnapshot = !isLive;
        if (uncapturedNanos != null) {
            capturedNanos.putIfAbsent(write, uncapturedNanos);
        }
        uncapturedNanos = null;
        written = write;
        write.whenCompleteAsync((done, failure) -> {
            if (failure == null) {
                outflow.stored(balance);
                refused.stored();
            }
            session.endIfFailed(write);
            capturedNanos.remove(write);
            saveMoves();
        }, session.thread());
        return write;
    }

    @Override
    Long unsavedNanos() {
        return capturedNanos.values().stream().findFirst().orElse(uncapturedNanos);
    }

    /** A stamp names its holder only while the player plays, which tells a login to ask this game and to wait for it. */
    private byte[] stamp() {
        return kept.replacing(loadedStamp).heldBy(session.isLive().getAsBoolean() ? holder() : null).bytes();
    }

    private static boolean isFenced(Throwable failure) {
        return SiloMeshException.unwrap(failure) instanceof SiloMeshException known && known.code().equals("SCOPE_CLOSED");
    }

    private void reportOutflow() {
        Map<String, Object> report = outflow.report(kept.mark());
        if (report != null) {
            session.client().call("saves.outlived", report);
        }
    }

    /** If this server never returns, the storages' side of the saved moves survives only on its peers. */
    private CompletableFuture<?> replicated() {
        if (unsavedNanos() == null) {
            return CompletableFuture.completedFuture(null);
        }
        long timeoutMs =
                takeOverAfter == null ? REPLICATION_WAIT_MS : Math.min(REPLICATION_WAIT_MS, takeOverAfter.toMillis() / 4);
        return session.client()
                .call("saves.replicate", Map.of("session", kept.mark(), "timeoutMs", timeoutMs))
                .completeOnTimeout(null, timeoutMs, TimeUnit.MILLISECONDS);
    }

    private void saveMoves() {
        if (uncapturedNanos != null && writer.tail().isDone() && session.isLive().getAsBoolean()) {
            save();
        }
    }

    private void watchLater() {
        if (!isWatching) {
            isWatching = true;
            session.thread().executeAfter(REPORT_EVERY_MS, this::watch);
        }
    }

    /** Reports a write that fails, and takes the snapshot again, since the store may have refused only that one. */
    private void watch() {
        isWatching = false;
        if (writer.tail().isDone()) {
            if (written.isCompletedExceptionally() && session.isLive().getAsBoolean()) {
                save();
                if (written.isCompletedExceptionally()) {
                    refused.overdue(session.scope()).ifPresent(session.end());
                }
            }
            return;
        }
        watchLater();
        SiloMeshException problem = writer.problem();
        if (problem == null) {
            return;
        }
        failed(problem);
        refused.writeFailed(problem);
        if (session.isLive().getAsBoolean() || locksItems()) {
            refused.overdue(session.scope()).ifPresent(writer::giveUp);
        }
        if (session.isLive().getAsBoolean()) {
            try {
                writer.refresh(inventory.snapshot().clone(), stamp());
            } catch (RuntimeException | Error failure) {
                // The writer goes on with the previous snapshot, and the next save reports this failure.
            }
        }
    }

    /** Whether the node may be withholding insertions of a session that has ended. A logout with moves in flight never hears of them. */
    private boolean locksItems() {
        return unsavedNanos() != null || !kept.isClosed();
    }

    /** A login that cannot reach this game sees by these saves that it is not silent. */
    private void autosaveLater() {
        long everyMs = Objects.requireNonNullElse(session.options().autosaveEvery(), AUTOSAVE).toMillis();
        Duration silence = session.options().takeOverSilentAfter();
        session.later(silence == null ? everyMs : Math.min(everyMs, Math.max(1, silence.toMillis() / 2)), () -> {
            if (writer.tail().isDone()) {
                save();
            }
            autosaveLater();
        });
    }
}
