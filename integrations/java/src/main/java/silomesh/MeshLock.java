package silomesh;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/**
 * A lock of the whole cluster, while this server holds it. The client renews its lease in the background, so the lock
 * passes on five seconds after the game has died.
 */
public final class MeshLock {
    private static final long LEASE_MS = 5_000;
    private static final long RENEW_EVERY_MS = 1_000;
    private static final long LONGEST_WAIT_MS = 60_000;

    private final Transport transport;
    private final String key;
    private final String holder = UUID.randomUUID().toString();
    private volatile long fencingToken;
    private volatile long validUntilNanos;
    private volatile boolean isHeld;
    private volatile boolean mayLackWrites;

    MeshLock(Transport transport, String key) {
        this.transport = transport;
        this.key = key;
    }

    /** Larger than the token of every earlier holder. A guarded resource must refuse a lower one than it has seen. */
    public long fencingToken() {
        return fencingToken;
    }

    /** Whether this server may lack writes that an earlier holder made under the lock before it was interrupted. */
    public boolean mayLackWrites() {
        return mayLackWrites;
    }

    /** False once the lock is known to be lost. The node is asked once a second, so rely on the token for safety. */
    public boolean isHeld() {
        return isHeld && System.nanoTime() - validUntilNanos < 0;
    }

    /** Lock requests carry no sequence number, so waiting for a lock never delays the game's other calls. */
    void acquire(long endNanos) throws InterruptedException {
        for (int failures = 0; !isHeld; ) {
            long leftMs = Duration.ofNanos(endNanos - System.nanoTime()).toMillis();
            try {
                long waitMs = Math.max(1, Math.min(leftMs, LONGEST_WAIT_MS));
                Map<String, Object> grant = call("locks.acquire", LEASE_MS, waitMs);
                fencingToken = Json.quantity(grant, "fencingToken");
                mayLackWrites = Boolean.TRUE.equals(grant.get("mayLackWrites"));
                // The client cannot tell when the first lease began, so it counts from a renewal.
                renew();
            } catch (IOException away) {
                if (leftMs <= 0) {
                    throw new SiloMeshException("LOCK_TIMEOUT", "the node does not answer: " + away, true, false);
                }
                Transport.pause(failures++);
            } catch (SiloMeshException refusal) {
                boolean hasTime = leftMs > LONGEST_WAIT_MS && refusal.code().equals("LOCK_TIMEOUT");
                if (!hasTime && !refusal.code().equals("LOCK_LOST")) {
                    throw refusal;
                }
            }
        }
    }

    /** Renews the lease until the future completes in any way. */
    void holdUntil(CompletableFuture<?> done) throws InterruptedException {
        while (!done.isDone()) {
            try {
                done.get(RENEW_EVERY_MS, TimeUnit.MILLISECONDS);
            } catch (ExecutionException failed) {
                return;
            } catch (TimeoutException running) {
                try {
                    renew();
                } catch (SiloMeshException lost) {
                    isHeld = false;
                } catch (IOException away) {
                    // The lease decides: the node may be back before it runs out.
                }
            }
        }
    }

    /** Returns whether the lock is known to have been held until now. */
    boolean release() {
        isHeld = false;
        try {
            return (Boolean) call("locks.release", null, null).get("held");
        } catch (IOException | SiloMeshException away) {
            return false;
        }
    }

    private void renew() throws IOException {
        long sentNanos = System.nanoTime();
        call("locks.renew", LEASE_MS, null);
        validUntilNanos = sentNanos + TimeUnit.MILLISECONDS.toNanos(LEASE_MS);
        isHeld = true;
    }

    private Map<String, Object> call(String name, Long leaseMs, Long timeoutMs) throws IOException {
        Object operation =
                Json.fields("op", name, "key", key, "holder", holder, "leaseMs", leaseMs, "timeoutMs", timeoutMs);
        byte[] body = Json.write(Map.of("operations", List.of(operation))).getBytes(StandardCharsets.UTF_8);
        Map<String, Object> result = Json.objects(transport.post("/v1/operations", body).get("results")).get(0);
        if (result.containsKey("error")) {
            throw SiloMeshException.fromJson(result.get("error"));
        }
        return result;
    }
}
