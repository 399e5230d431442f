package silomesh;

import java.time.Duration;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.TimeUnit;
import silomesh.SaveStore.Save;

/**
 * A login's wait for its save, which it then writes back with a new revision to fence every earlier session. A session
 * whose stamp names its holder is asked to close, and the node says how long it may take. Any other gets a fixed time,
 * because a proxy connects a player to the next server before the previous one sees the logout.
 */
final class StoreClaim {
    private static final long READ_AGAIN_MS = 50;
    private static final long AFTER_FAILURE_NANOS = TimeUnit.MILLISECONDS.toNanos(250);
    /** A longer pause is this server's fault, and the holder may not have been asked meanwhile. */
    private static final long LONGEST_ROUND_NANOS = TimeUnit.SECONDS.toNanos(1);
    private static final Duration PATIENCE = Duration.ofSeconds(2);
    /** How long a login waits for a game that does not close its session. */
    private static final long TIMEOUT_MS = 10_000;

    private final SessionContext session;
    private final ScopeStore store;
    private final Duration patience;
    private final long claimAtNanos;
    /** Begins the revision of each attempt to claim. */
    private final String prefix = UUID.randomUUID().toString().substring(0, 18);
    private long attempts;
    /** The session that the login is waiting for, how long it has asked for it, and when it last did. */
    private String awaitedMark;
    private long waitedNanos;
    private long askedNanos;
    /** The latest question to the node, and the revision that it is about. */
    private CompletableFuture<Map<String, Object>> recall = CompletableFuture.completedFuture(null);
    private String recalledRevision;
    /** When the present outage began. After a failed write, a read that succeeds does not end it. */
    private Long firstFailureNanos;
    private boolean isWriteFailing;
    private volatile boolean hasOustedGame;
    private long notBeforeNanos = System.nanoTime();

    StoreClaim(SessionContext session, ScopeStore store) {
        this.session = session;
        this.store = store;
        this.patience = patienceOf(session);
        this.claimAtNanos = System.nanoTime() + patience.toNanos();
    }

    /** The least time for which a login with these options waits for an open save. */
    static Duration patienceOf(SessionContext session) {
        return Objects.requireNonNullElse(session.options().takeOverAfter(), PATIENCE);
    }

    /** Completes with the claimed save, whose state and revision are null at a first login. */
    CompletableFuture<Save> run() {
        CompletableFuture<Save> claim = store.threads().repeat(READ_AGAIN_MS, () -> {
            requireWanted();
            try {
                return recall.isDone() && System.nanoTime() - notBeforeNanos >= 0 ? attempt() : Optional.empty();
            } catch (SiloMeshException refusal) {
                throw refusal;
            } catch (Exception failure) {
                tolerate(failure);
                return Optional.empty();
            }
        });
        store.threads().watchForOutage(claim, cause -> {
            session.client().failedScopes().add(store.scope());
            claim.completeExceptionally(store.explained(cause));
        });
        return claim;
    }

    /** Whether the claimed save was still open in another game, which had not stored its last one. */
    boolean hasOustedGame() {
        return hasOustedGame;
    }

    private Optional<Save> attempt() throws Exception {
        Save stored = store.read();
        requireWanted();
        boolean wasAway = session.client().failedScopes().remove(store.scope());
        if (!isWriteFailing) {
            firstFailureNanos = null;
        }
        if (stored == null) {
            hasOustedGame = false;
            return Optional.of(new Save(null, null, null));
        }
        if (stored.revision() != null && stored.revision().startsWith(prefix)) {
            // An earlier attempt had no answer, and a failover could lose it unless a further write is acknowledged.
            return claim(stored, stored.stamp());
        }
        Stamp stamp = Stamp.parse(stored.stamp());
        // The store may have been away for the holder too, which gets the time to store its last save. The node counts
        // the silence per revision and across logins, so a question about another revision starts it anew.
        if (wasAway && stamp.holder() != null) {
            // The outage lasts until the store takes writes. This one replaces no revision, and so fences nobody.
            write(new Save(stored.state(), stored.stamp(), UUID.randomUUID().toString()), UUID.randomUUID().toString());
            awaitedMark = null;
        }
        if (stamp.isInUse() && !mayClaim(stamp, wasAway ? UUID.randomUUID().toString() : stored.revision())) {
            return Optional.empty();
        }
        hasOustedGame = stamp.holder() != null && !session.client().name().equals(stamp.holder().get("client"));
        // The holder can no longer save, so a later login must not wait for it again.
        return claim(stored, stamp.holder() == null ? stored.stamp() : stamp.heldBy(null).bytes());
    }

    private Optional<Save> claim(Save stored, byte[] stamp) throws Exception {
        Save claimed = new Save(stored.state(), stamp, prefix + "-" + ++attempts);
        if (write(claimed, stored.revision())) {
            return Optional.of(claimed);
        }
        if (System.nanoTime() - claimAtNanos > store.threads().patience().toNanos()) {
            String message = "another server keeps writing the save of " + session.scope();
            throw new SiloMeshException("SAVE_IN_USE", message, true, false);
        }
        return Optional.empty();
    }

    private boolean write(Save save, String replaces) throws Exception {
        isWriteFailing = true;
        boolean isStored = store.write(save, replaces);
        isWriteFailing = false;
        return isStored;
    }

    private boolean mayClaim(Stamp stamp, String storedRevision) {
        long nowNanos = System.nanoTime();
        if (stamp.holder() == null) {
            return nowNanos - claimAtNanos >= 0;
        }
        if (!stamp.mark().equals(awaitedMark)) {
            awaitedMark = stamp.mark();
            waitedNanos = 0;
        } else {
            waitedNanos += Math.min(nowNanos - askedNanos, LONGEST_ROUND_NANOS);
            try {
                boolean isDue = recall.join().get("claimInMs").equals(0L);
                if (isDue && storedRevision.equals(recalledRevision)) {
                    return true;
                }
            } catch (CompletionException failure) {
                requireUnable((SiloMeshException) failure.getCause());
                return nowNanos - claimAtNanos >= 0;
            }
        }
        Duration silence = session.options().takeOverSilentAfter();
        recalledRevision = storedRevision;
        askedNanos = nowNanos;
        recall = session.client().call("saves.recall", Json.fields(
                "session", stamp.mark(),
                "holder", stamp.holder(),
                "revision", storedRevision,
                "waitedMs", TimeUnit.NANOSECONDS.toMillis(waitedNanos),
                "takeOverAfterMs", patience.toMillis(),
                "takeOverSilentAfterMs", silence == null ? null : silence.toMillis(),
                "timeoutMs", Math.max(TIMEOUT_MS, patience.toMillis())));
        return false;
    }

    /** Passes if nobody can be asked because the mark is damaged, which opening it then reports. */
    private void requireUnable(SiloMeshException refusal) {
        if (!refusal.code().equals("INVALID_ARGUMENT") || !refusal.getMessage().contains("session: ")) {
            throw refusal;
        }
    }

    private void tolerate(Exception failure) {
        session.client().failedScopes().add(store.scope());
        long nowNanos = System.nanoTime();
        long limitNanos = store.threads().patience().toNanos();
        if (firstFailureNanos == null) {
            firstFailureNanos = nowNanos;
        }
        // Each failure restarts the silence, so a store that fails now and then would keep a login waiting for ever.
        if (nowNanos - firstFailureNanos > limitNanos || nowNanos - claimAtNanos > 2 * limitNanos) {
            throw store.explained(failure);
        }
        notBeforeNanos = nowNanos + AFTER_FAILURE_NANOS;
    }

    private void requireWanted() {
        if (!session.isLive().getAsBoolean()) {
            throw SiloMeshException.refused("SCOPE_CLOSED", "the login of " + session.scope() + " was given up");
        }
    }
}
