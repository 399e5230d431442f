package silomesh;

import java.lang.System.Logger.Level;
import java.time.Duration;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.Objects;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Supplier;
import silomesh.SaveStore.Save;

/**
 * One session's writes to a {@link SaveStore}, which run in the background and one at a time. Each requires the revision
 * that was stored last, so a claim by another session fences all of them, even one that is already on its way.
 *
 * <p>Every attempt sends the newest snapshot, so one that the store never accepts holds up no later one. A failed attempt
 * may still take effect, but only one of those that replace the same revision can. A revision therefore has a random prefix
 * and the number of its snapshot, by which the writer recognises that one.
 */
final class StoreWriter {
    private static final long WRITE_AGAIN_MS = 250;
    /** A write that has had no answer for so long counts as failing. */
    private static final long STALL_NANOS = TimeUnit.SECONDS.toNanos(5);

    private final ScopeStore store;
    private final SessionContext session;
    private final Supplier<Optional<Duration>> sinceRecall;
    private final String prefix = UUID.randomUUID().toString().replace("-", "").substring(12);
    /** Fails once the last save of an ended session is overdue, while the attempts go on. */
    private final CompletableFuture<Void> delayed = new CompletableFuture<>();
    private volatile String revision;
    private volatile byte[] loadedStamp;
    private volatile boolean hasSaved;
    private volatile boolean isReverted;
    private volatile SiloMeshException failure;
    private volatile long progressNanos;
    /** The newest write. Once one has failed, all later ones do. */
    private CompletableFuture<Void> tail = CompletableFuture.completedFuture(null);
    private boolean isTailWaiting;
    private Save newest;
    private long snapshots;

    StoreWriter(ScopeStore store, SessionContext session, Supplier<Optional<Duration>> sinceRecall) {
        this.store = store;
        this.session = session;
        this.sinceRecall = sinceRecall;
    }

    void claimed(Save save) {
        revision = save.revision();
        loadedStamp = save.stamp();
    }

    /**
     * Whether the last read found no save, one of this session, or the one that it loaded. No claim leaves any of these,
     * whereas a still older copy looks like the save of a later session.
     */
    boolean isReverted() {
        return isReverted;
    }

    /** Stores this snapshot or a later one, once the earlier writes and {@code after} have ended. */
    synchronized CompletableFuture<Void> write(byte[] state, byte[] stamp, CompletableFuture<?> after) {
        newest = numbered(state, stamp);
        if (tail.isDone()) {
            progressNanos = System.nanoTime();
        }
        if (!isTailWaiting) {
            isTailWaiting = true;
            tail = CompletableFuture.allOf(tail, after.exceptionally(late -> null)).thenCompose(turn -> begin());
        }
        return tail;
    }

    /** Lets the writes that are under way send a later snapshot. */
    synchronized void refresh(byte[] state, byte[] stamp) {
        if (!Arrays.equals(state, newest.state()) || !Arrays.equals(stamp, newest.stamp())) {
            newest = numbered(state, stamp);
        }
    }

    /** Ends with the newest write. */
    synchronized CompletableFuture<Void> tail() {
        return tail;
    }

    CompletableFuture<Void> delayed() {
        return delayed;
    }

    boolean hasSaved() {
        return hasSaved;
    }

    /** Why the write that is under way has not been stored, or null if it is too early to say. */
    SiloMeshException problem() {
        SiloMeshException known = failure;
        return known == null && System.nanoTime() - progressNanos > STALL_NANOS
                ? store.explained(new TimeoutException("it has not answered"))
                : known;
    }

    private synchronized CompletableFuture<Void> begin() {
        isTailWaiting = false;
        Write write = new Write(snapshots);
        return store.threads().repeat(WRITE_AGAIN_MS, write).whenComplete((done, cause) -> write.end()).thenApply(done -> null);
    }

    private synchronized Save newest() {
        return newest;
    }

    private Save numbered(byte[] state, byte[] stamp) {
        return new Save(state, stamp, prefix + HexFormat.of().toHexDigits(++snapshots));
    }

    /** Returns 0 for a revision that is not this writer's. */
    private long numberOf(String any) {
        return any != null && any.startsWith(prefix) ? HexFormat.fromHexDigitsToLong(any, prefix.length(), any.length()) : 0;
    }

    /** The attempts to store the snapshot with this number, or a later one. */
    private final class Write implements Callable<Optional<Long>> {
        private final long number;
        private long liveNanos = System.nanoTime();
        private Runnable freePlace;

        Write(long number) {
            this.number = number;
        }

        @Override
        public Optional<Long> call() {
            if (numberOf(revision) < number) {
                attempt(newest());
            }
            if (numberOf(revision) < number) {
                return Optional.empty();
            }
            failure = null;
            progressNanos = System.nanoTime();
            return Optional.of(number);
        }

        void end() {
            if (freePlace != null) {
                freePlace.run();
            }
        }

        private void attempt(Save save) {
            // A logout that the store rejects would otherwise never learn that the player has moved on.
            boolean isHeld = freePlace != null;
            String found;
            try {
                found = isHeld ? storedRevision() : revision;
                if (Objects.equals(found, revision)) {
                    found = store.write(save, revision) ? save.revision() : storedRevision();
                }
            } catch (Exception cause) {
                tolerate(store.explained(cause), save);
                return;
            }
            if (numberOf(found) > numberOf(revision)) {
                hasSaved = true;
            } else if (mayReplace(found)) {
                Workers.LOG.log(Level.WARNING, "the store has lost the last save of {0}, which is written again", session.scope());
            } else {
                String message = "the save of " + session.scope() + " was claimed by another session, restored or deleted";
                throw SiloMeshException.refused("SCOPE_CLOSED", message);
            }
            revision = found;
        }

        /** Whether a restore has left no save, or one of this session, and nothing suggests that a later session has followed. */
        private boolean mayReplace(String found) {
            if (!hasSaved || Objects.equals(found, revision)) {
                return false;
            }
            boolean isLive = session.isLive().getAsBoolean();
            Optional<Duration> recalled = sinceRecall.get();
            if (found == null) {
                // The save may have been deleted on purpose: after a logout, or by a program written for 0.4.0, in which that
                // ended the session. Such a program lacks the later option.
                return isLive && recalled.isEmpty() && session.options().takeOverSilentAfter() != null;
            }
            // This guesses that the login which has asked waits as long as one on this server would.
            boolean mayBeTakenOver = recalled.filter(ago -> ago.compareTo(StoreClaim.patienceOf(session)) >= 0).isPresent();
            // A logout of which an attempt has failed may have been stored, and then followed by other sessions.
            return numberOf(found) > 0 && !mayBeTakenOver && (isLive || failure == null);
        }

        private String storedRevision() throws Exception {
            Save stored = store.read();
            isReverted = stored == null || numberOf(stored.revision()) > 0 || Arrays.equals(stored.stamp(), loadedStamp);
            return stored == null ? null : stored.revision();
        }

        /** A login gives up in the end, whereas a session and its logout outlast any absence of the store. */
        private void tolerate(SiloMeshException cause, Save save) {
            failure = cause;
            if (hasSaved() && session.isLive().getAsBoolean()) {
                liveNanos = System.nanoTime();
            } else if (System.nanoTime() - liveNanos > store.threads().patience().toNanos()) {
                if (freePlace == null && hasSaved()) {
                    freePlace = session.client().lastSaves().hold((long) save.state().length + save.stamp().length);
                }
                if (freePlace == null || session.client().attendant() == null) {
                    throw cause;
                }
                delayed.completeExceptionally(cause);
            }
        }
    }
}
