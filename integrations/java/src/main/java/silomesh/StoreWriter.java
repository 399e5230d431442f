package silomesh;

import java.time.Duration;
import java.util.Optional;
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
 * <p>Every attempt sends the newest snapshot, so one that the store never accepts holds up no later one.
 */
final class StoreWriter {
    private static final long WRITE_AGAIN_MS = 250;
    /** A write that has had no answer for so long counts as failing. */
    private static final long STALL_NANOS = TimeUnit.SECONDS.toNanos(5);

    private record Snapshot(byte[] state, byte[] stamp) {}

    private final ScopeStore store;
    private final SessionContext session;
    private final Supplier<Optional<Duration>> sinceRecall;
    private final StoredRevision stored;
    /** Fails once the last save of an ended session is overdue, while the attempts go on. */
    private final CompletableFuture<Void> delayed = new CompletableFuture<>();
    private volatile SiloMeshException failure;
    private volatile long progressNanos;
    /** Null unless the attempts are to end with this failure. */
    private volatile SiloMeshException givenUp;
    /** The newest write. Once one has failed, all later ones do. */
    private CompletableFuture<Void> tail = CompletableFuture.completedFuture(null);
    private boolean isTailWaiting;
    private Snapshot newest;
    /** Until this completes, a backup needs {@code fixed} in the store and no later snapshot. */
    private CompletableFuture<?> released = CompletableFuture.completedFuture(null);
    private Snapshot fixed;
    /** The snapshot that was stored last. */
    private volatile Snapshot written;

    StoreWriter(ScopeStore store, SessionContext session, Supplier<Optional<Duration>> sinceRecall) {
        this.store = store;
        this.session = session;
        this.sinceRecall = sinceRecall;
        this.stored = new StoredRevision(store);
    }

    void claimed(Save save) {
        stored.claimed(save);
    }

    /** As {@link StoredRevision#isReverted}. */
    boolean isReverted() {
        return stored.isReverted();
    }

    /** Stores this snapshot or a later one, once the earlier writes and {@code after} have ended. */
    synchronized CompletableFuture<Void> write(byte[] state, byte[] stamp, CompletableFuture<?> after) {
        newest = new Snapshot(state, stamp);
        if (tail.isDone()) {
            progressNanos = System.nanoTime();
        }
        if (!isTailWaiting) {
            isTailWaiting = true;
            tail = CompletableFuture.allOf(tail, released, after.exceptionally(late -> null)).thenCompose(turn -> begin());
        }
        return tail;
    }

    /** Lets the writes so far finish with the present snapshot, and has later ones wait for the end of a hold. */
    synchronized void holdUntil(CompletableFuture<?> hold) {
        fixed = newest;
        isTailWaiting = false;
        released = hold.thenRun(() -> progressNanos = System.nanoTime());
    }

    /** Lets the writes that are under way send a later snapshot. */
    synchronized void refresh(byte[] state, byte[] stamp) {
        newest = new Snapshot(state, stamp);
    }

    /** Fails the write that is under way, and so all later ones, if the store refuses it once more. */
    void giveUp(SiloMeshException reason) {
        givenUp = reason;
    }

    /** Ends with the newest write. */
    synchronized CompletableFuture<Void> tail() {
        return tail;
    }

    CompletableFuture<Void> delayed() {
        return delayed;
    }

    boolean hasSaved() {
        return stored.hasSaved();
    }

    /** Why the write that is under way has not been stored, or null if it is too early to say. */
    SiloMeshException problem() {
        SiloMeshException known = failure;
        return known == null && !isHeld() && System.nanoTime() - progressNanos > STALL_NANOS
                ? store.explained(new TimeoutException("it has not answered"))
                : known;
    }

    private synchronized CompletableFuture<Void> begin() {
        isTailWaiting = false;
        Write write = new Write();
        return store.threads().repeat(WRITE_AGAIN_MS, write).whenComplete((done, cause) -> write.end()).thenApply(done -> null);
    }

    private synchronized Snapshot newest() {
        return released.isDone() ? newest : fixed;
    }

    private synchronized boolean isHeld() {
        return !released.isDone() && written == fixed;
    }

    /** The attempts to store the newest snapshot. */
    private final class Write implements Callable<Optional<Snapshot>> {
        private long liveNanos = System.nanoTime();
        private Runnable freePlace;

        @Override
        public Optional<Snapshot> call() {
            Snapshot snapshot = newest();
            if (snapshot != written && !attempt(snapshot)) {
                return Optional.empty();
            }
            written = snapshot;
            failure = null;
            givenUp = null;
            progressNanos = System.nanoTime();
            return Optional.of(snapshot);
        }

        void end() {
            if (freePlace != null) {
                freePlace.run();
            }
        }

        private boolean attempt(Snapshot snapshot) {
            // A logout that the store rejects would otherwise never learn that the player has moved on.
            boolean isHeld = freePlace != null;
            try {
                return stored.attempt(snapshot.state(), snapshot.stamp(), isHeld, this::mayReplace);
            } catch (StoredRevision.Fenced fenced) {
                throw SiloMeshException.refused("SCOPE_CLOSED", fenced.getMessage());
            } catch (Exception cause) {
                tolerate(store.explained(cause), snapshot);
                return false;
            }
        }

        /** Whether nothing suggests that a later session has followed the save which a restore has lost. */
        private boolean mayReplace(StoredRevision.Loss loss) {
            boolean isLive = session.isLive().getAsBoolean();
            Optional<Duration> recalled = sinceRecall.get();
            if (loss == StoredRevision.Loss.NO_SAVE) {
                // The save may have been deleted on purpose after a logout. Without take-over, nothing shows that no
                // other login has begun anew.
                return isLive && recalled.isEmpty() && session.options().takeOverSilentAfter() != null;
            }
            // This guesses that the login which has asked waits as long as one on this server would.
            boolean mayBeTakenOver = recalled.filter(ago -> ago.compareTo(StoreClaim.patienceOf(session)) >= 0).isPresent();
            // A logout of which an attempt has failed may have been stored, and then followed by other sessions.
            return !mayBeTakenOver && (isLive || failure == null);
        }

        /** A login gives up in the end, whereas a session and its logout outlast any absence of the store. */
        private void tolerate(SiloMeshException cause, Snapshot snapshot) {
            failure = cause;
            if (givenUp != null) {
                throw givenUp;
            }
            if (hasSaved() && session.isLive().getAsBoolean()) {
                liveNanos = System.nanoTime();
            } else if (System.nanoTime() - liveNanos > store.threads().patience().toNanos()) {
                if (freePlace == null && hasSaved()) {
                    freePlace = session.client().lastSaves().hold((long) snapshot.state().length + snapshot.stamp().length);
                }
                if (freePlace == null || session.client().attendant() == null) {
                    throw cause;
                }
                delayed.completeExceptionally(cause);
            }
        }
    }
}
