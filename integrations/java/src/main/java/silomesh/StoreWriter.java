package silomesh;

import java.lang.System.Logger.Level;
import java.text.Normalizer;
import java.time.Duration;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import silomesh.SaveStore.Save;

/**
 * One session's calls of a {@link SaveStore}, which run in the background and one at a time. Each write requires the
 * revision of the one before, so a claim by another session fences all of them, even one that is already on its way.
 */
final class StoreWriter {
    private static final long READ_AGAIN_MS = 50;
    private static final long WRITE_AGAIN_MS = 250;
    /** How long a login or a logout goes on trying. In between, a session outlasts any absence of its store. */
    private static final long GIVE_UP_NANOS = TimeUnit.SECONDS.toNanos(30);

    private final SaveStore store;
    private final Scope scope;
    private final StoreThreads threads;
    private final BooleanSupplier isLive;
    private volatile String revision;
    private volatile boolean hasSaved;
    /** The newest write. Once one has failed, all later ones do. */
    private CompletableFuture<Void> tail = CompletableFuture.completedFuture(null);
    /** What the newest write will store, until it begins. A later snapshot takes its place. */
    private Save waiting;

    StoreWriter(SaveStore store, Scope scope, StoreThreads threads, BooleanSupplier isLive) {
        this.store = store;
        // The node takes both spellings of an accented letter for one player, who must therefore have one save.
        this.scope = new Scope(scope.kind(), Normalizer.normalize(scope.id(), Normalizer.Form.NFC));
        this.threads = threads;
        this.isLive = isLive;
    }

    /**
     * Writes the save back with a new revision, and returns it. A session that has it open first gets some time for its
     * last save, because a proxy connects a player to the next server before the previous one sees the logout.
     */
    CompletableFuture<Save> claim(Duration patience) {
        long claimAtNanos = System.nanoTime() + patience.toNanos();
        return threads.repeat(READ_AGAIN_MS, () -> {
            try {
                return tryClaim(System.nanoTime() - claimAtNanos);
            } catch (Exception failure) {
                throw explained(failure);
            }
        });
    }

    /** Stores this snapshot or a later one, once the earlier writes and {@code after} have ended. */
    synchronized CompletableFuture<Void> write(byte[] state, byte[] stamp, CompletableFuture<?> after) {
        boolean isQueued = waiting != null;
        waiting = revised(state, stamp);
        if (!isQueued) {
            tail = CompletableFuture.allOf(tail, after.exceptionally(failure -> null))
                    .thenCompose(turn -> threads.repeat(WRITE_AGAIN_MS, new Write(takeWaiting())))
                    .thenApply(stored -> null);
        }
        return tail;
    }

    synchronized boolean hasFailed() {
        return tail.isCompletedExceptionally();
    }

    private synchronized Save takeWaiting() {
        Save save = waiting;
        waiting = null;
        return save;
    }

    private Optional<Save> tryClaim(long overdueNanos) throws Exception {
        Save stored = store.read(scope).orElse(null);
        if (!isLive.getAsBoolean()) {
            throw SiloMeshException.refused("SCOPE_CLOSED", "the login of " + scope + " was given up");
        }
        if (stored == null) {
            revision = null;
            return Optional.of(new Save(null, new byte[0], null));
        }
        if (revision != null && revision.equals(stored.revision())) {
            // The answer to the previous attempt was lost.
            return Optional.of(stored);
        }
        if (Stamp.parse(stored.stamp()).isInUse() && overdueNanos < 0) {
            return Optional.empty();
        }
        Save claimed = revised(stored.state(), stored.stamp());
        revision = claimed.revision();
        try {
            if (store.write(scope, claimed, stored.revision())) {
                return Optional.of(claimed);
            }
        } catch (Exception failure) {
            if (overdueNanos > GIVE_UP_NANOS) {
                throw failure;
            }
        }
        if (overdueNanos > GIVE_UP_NANOS) {
            throw new SiloMeshException("SAVE_IN_USE", "another server keeps writing the save of " + scope, true, false);
        }
        return Optional.empty();
    }

    /** The attempts to store one save. A failed one may still take effect, so no other save is written meanwhile. */
    private final class Write implements Callable<Optional<Save>> {
        private final Save save;
        private long giveUpAtNanos = System.nanoTime() + GIVE_UP_NANOS;
        private boolean hasWarned;

        Write(Save save) {
            this.save = save;
        }

        @Override
        public Optional<Save> call() {
            boolean isStored;
            try {
                isStored = store.write(scope, save, revision)
                        || store.read(scope).map(Save::revision).equals(Optional.of(save.revision()));
            } catch (Exception failure) {
                tolerate(failure);
                return Optional.empty();
            }
            if (!isStored) {
                throw SiloMeshException.refused("SCOPE_CLOSED", "another session has claimed the save of " + scope);
            }
            revision = save.revision();
            hasSaved = true;
            return Optional.of(save);
        }

        private void tolerate(Exception failure) {
            if (hasSaved && isLive.getAsBoolean()) {
                giveUpAtNanos = System.nanoTime() + GIVE_UP_NANOS;
            } else if (System.nanoTime() - giveUpAtNanos > 0) {
                throw explained(failure);
            }
            if (!hasWarned) {
                hasWarned = true;
                Workers.LOG.log(Level.WARNING, "the save of {0} waits for its store: {1}", scope, failure);
            }
        }
    }

    /** A random revision, unlike a counter, tells a writer whether the stored save is its own. */
    private static Save revised(byte[] state, byte[] stamp) {
        return new Save(state, stamp, UUID.randomUUID().toString());
    }

    private SiloMeshException explained(Exception failure) {
        if (failure instanceof SiloMeshException known) {
            return known;
        }
        String message = "the store of " + scope + " has failed: " + failure;
        SiloMeshException wrapped = new SiloMeshException("SAVE_CALLBACK_FAILED", message, true, false);
        wrapped.initCause(failure);
        return wrapped;
    }
}
