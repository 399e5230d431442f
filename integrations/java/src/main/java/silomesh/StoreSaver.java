package silomesh;

import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.BiConsumer;

/** A save in a {@link SaveStore}. Another server may claim it at any time, so it is written after every move. */
final class StoreSaver extends Saver {
    private static final Duration PATIENCE = Duration.ofSeconds(2);
    private static final Duration AUTOSAVE = Duration.ofSeconds(30);
    /** The login has already waited in the store, so an owner that is there gets only the time to answer. */
    private static final long OWNER_SILENT_MS = 500;
    private static final long REPLICATION_WAIT_MS = 250;
    private static final long SAVE_AGAIN_MS = 1_000;

    private final StoredInventory inventory;
    private final StoreWriter writer;
    private final Duration takeOverAfter;
    private byte[] loadedState;
    /** When the oldest move was made that no snapshot has, or null. */
    private Long uncapturedNanos;
    /** The same for the new moves of each unfinished write, in order. The writer runs one write and queues one. */
    private final Map<CompletableFuture<?>, Long> capturedNanos = new LinkedHashMap<>();
    /** The latest write. */
    private CompletableFuture<?> written = CompletableFuture.completedFuture(null);

    StoreSaver(SessionContext session, StoredInventory inventory, SaveStore store) {
        super(session);
        this.inventory = inventory;
        this.writer = new StoreWriter(store, session.scope(), session.client().storeThreads(), session.isLive());
        this.takeOverAfter = session.options().takeOverAfter();
    }

    @Override
    void load(BiConsumer<Stamp, Map<String, Object>> open) {
        Long silentMs = takeOverAfter == null ? null : OWNER_SILENT_MS;
        CompletableFuture<SaveStore.Save> claim = writer.claim(Objects.requireNonNullElse(takeOverAfter, PATIENCE));
        claim.whenCompleteAsync((done, failure) -> session.endIfFailed(claim.thenAccept(save -> {
            loadedState = save.state();
            open.accept(Stamp.parse(save.stamp()), Json.fields("claimed", true, "takeOverAfterMs", silentMs));
        })), session.thread());
    }

    @Override
    void opened() {
        inventory.apply(loadedState);
        loadedState = null;
        autosaveLater();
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
        if (!writer.hasFailed()) {
            save();
        }
        return written;
    }

    @Override
    CompletableFuture<?> finishWithinMove() {
        String message = session.scope() + " keeps its previous save, because it was closed from within a method of its"
                + " inventory; close it in a later task";
        return CompletableFuture.failedFuture(SiloMeshException.refused("SAVE_CALLBACK_FAILED", message));
    }

    @Override
    CompletableFuture<?> write() {
        byte[] state;
        try {
            state = inventory.snapshot().clone();
        } catch (RuntimeException | Error failure) {
            session.later(SAVE_AGAIN_MS, this::saveMoves);
            written = CompletableFuture.failedFuture(failure);
            return written;
        }
        CompletableFuture<?> write = writer.write(state, kept.text().getBytes(StandardCharsets.UTF_8), replicated());
        session.client().storeThreads().awaitAtClose(write);
        if (uncapturedNanos != null) {
            capturedNanos.putIfAbsent(write, uncapturedNanos);
        }
        uncapturedNanos = null;
        written = write;
        write.whenCompleteAsync((done, failure) -> {
            session.endIfFailed(write);
            capturedNanos.remove(write);
            saveMoves();
        }, session.thread());
        return write;
    }

    /** When the oldest move was made that the store lacks, or null. */
    private Long unsavedNanos() {
        return capturedNanos.values().stream().findFirst().orElse(uncapturedNanos);
    }

    /** If this server never returns, the storages' side of the saved moves survives only on its peers. */
    private CompletableFuture<?> replicated() {
        if (takeOverAfter == null || unsavedNanos() == null) {
            return CompletableFuture.completedFuture(null);
        }
        long timeoutMs = Math.min(REPLICATION_WAIT_MS, takeOverAfter.toMillis() / 4);
        return session.client()
                .call("saves.replicate", Map.of("session", kept.mark(), "timeoutMs", timeoutMs))
                .completeOnTimeout(null, timeoutMs, TimeUnit.MILLISECONDS);
    }

    private void saveMoves() {
        if (uncapturedNanos != null && written.isDone() && session.isLive().getAsBoolean()) {
            save();
        }
    }

    private void autosaveLater() {
        session.later(Objects.requireNonNullElse(session.options().autosaveEvery(), AUTOSAVE).toMillis(), () -> {
            if (written.isDone()) {
                save();
            }
            autosaveLater();
        });
    }
}
