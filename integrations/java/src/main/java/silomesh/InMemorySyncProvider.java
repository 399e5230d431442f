package silomesh;

import java.math.BigInteger;
import java.text.Normalizer;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArraySet;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import java.util.regex.Pattern;

/**
 * A provider without a node, for tests and for a single server. It keeps nothing when the process ends, and has no
 * storages. Subscribers and operations run on the calling thread, or after a wait on that of the lock's last holder.
 * It refuses the input that a node would refuse.
 */
public final class InMemorySyncProvider implements SyncProvider {
    private static final int LARGEST_VALUE = 64 * 1024;
    private static final int LARGEST_PAYLOAD = 32 * 1024;
    private static final int LONGEST_KEY = 128;
    private static final int LONGEST_STATE_KEY = 1_024;
    private static final int LONGEST_ENTITY_TYPE = 256;
    private static final Duration LONGEST_TTL = Duration.ofMillis((1L << 53) - 1);
    private static final Pattern CONTROL = Pattern.compile("\\p{Cc}");
    private static final Pattern HALF_A_CHARACTER = Pattern.compile("\\p{Cs}");

    private record Value(byte[] bytes, Long expiresAtNanos) {
        boolean hasExpired() {
            return expiresAtNanos != null && System.nanoTime() - expiresAtNanos >= 0;
        }
    }

    private final int maxBatchSize;
    private final Set<SyncSubscriber> subscribers = new CopyOnWriteArraySet<>();
    /** Delivers one event at a time, and logs what a subscriber throws. */
    private final GameThread delivery = new GameThread(Runnable::run);
    private final Map<String, BigInteger> counters = new HashMap<>();
    private final Map<String, Value> values = new HashMap<>();
    /** For each lock in use, completes when its holder and all who wait for it are done. */
    private final Map<String, CompletableFuture<Void>> locks = new HashMap<>();
    private volatile ServerIdentity identity;
    private long clock;
    private int sweepAtSize = 1;

    /** Creates a provider, which does nothing before {@link #connect}. */
    public InMemorySyncProvider() {
        this.maxBatchSize = SyncConfig.LARGEST_BATCH;
    }

    /** The same with the batch size of a configuration. One server reaches every level at once. */
    public InMemorySyncProvider(SyncConfig config) {
        this.maxBatchSize = config.maxBatchSize();
    }

    @Override
    public CompletableFuture<Void> connect(ServerIdentity server) {
        identity = server == null ? new ServerIdentity("local", "local", "", 0) : server;
        return CompletableFuture.completedFuture(null);
    }

    @Override
    public CompletableFuture<Void> disconnect() {
        identity = null;
        return CompletableFuture.completedFuture(null);
    }

    @Override
    public boolean isConnected() {
        return identity != null;
    }

    @Override
    public CompletableFuture<Void> publish(SyncEvent event) {
        return publishBatch(List.of(event));
    }

    @Override
    public CompletableFuture<Void> publishBatch(List<SyncEvent> events) {
        return attempt(() -> stamp(events)).thenAccept(stamped -> delivery.executeAll(stamped.stream()
                .flatMap(event -> subscribers.stream().<Runnable>map(each -> () -> deliver(each, event)))
                .toList()));
    }

    @Override
    public void subscribe(SyncSubscriber subscriber) {
        subscribers.add(subscriber);
    }

    @Override
    public void unsubscribe(SyncSubscriber subscriber) {
        subscribers.remove(subscriber);
    }

    @Override
    public <T> CompletableFuture<T> executeAtomic(String lockKey, Supplier<T> operation, Duration timeout) {
        CompletableFuture<Void> released = new CompletableFuture<>();
        return attempt(() -> locks.put(checkKey(lockKey), released)).thenCompose(before -> {
            CompletableFuture<Void> free = before == null ? CompletableFuture.completedFuture(null) : before;
            CompletableFuture<T> result = free.thenApply(done -> true)
                    .completeOnTimeout(false, TimeUnit.NANOSECONDS.convert(timeout), TimeUnit.NANOSECONDS)
                    .thenApply(isFree -> {
                        if (!isFree) {
                            throw new SiloMeshException("LOCK_TIMEOUT", lockKey + " is held", true, false);
                        }
                        return operation.get();
                    });
            // One who has given up passes the lock on only when the holder before has released it.
            return result.whenComplete((value, failure) -> free.thenRun(() -> release(lockKey, released)));
        });
    }

    @Override
    public CompletableFuture<Long> incrementCounter(String key, long delta) {
        return attempt(() -> {
            String name = Normalizer.normalize(checkKey(key), Normalizer.Form.NFC);
            return Json.clamped(counters.merge(name, BigInteger.valueOf(delta), BigInteger::add));
        });
    }

    @Override
    public CompletableFuture<byte[]> getState(String key) {
        return attempt(() -> {
            requireText("state key", key, LONGEST_STATE_KEY);
            Value value = values.get(key);
            return value == null || value.hasExpired() ? null : value.bytes().clone();
        });
    }

    @Override
    public CompletableFuture<Void> setState(String key, byte[] value, Duration ttl) {
        return attempt(() -> {
            requireText("state key", key, LONGEST_STATE_KEY);
            require(value == null || value.length <= LARGEST_VALUE, "value: at most 64 KiB expected");
            require(ttl == null || ttl.compareTo(LONGEST_TTL) <= 0 && ttl.toMillis() > 0,
                    "ttl: 1 to 2^53 milliseconds expected, or null for ever");
            Long expiresAtNanos = ttl == null ? null : System.nanoTime() + TimeUnit.NANOSECONDS.convert(ttl);
            values.compute(key, (same, before) -> value == null ? null : new Value(value.clone(), expiresAtNanos));
            if (values.size() >= sweepAtSize) {
                values.values().removeIf(Value::hasExpired);
                sweepAtSize = 2 * values.size() + 1;
            }
            return null;
        });
    }

    private synchronized <T> CompletableFuture<T> attempt(Supplier<T> step) {
        try {
            return isConnected()
                    ? CompletableFuture.completedFuture(step.get())
                    : CompletableFuture.failedFuture(SiloMeshClient.notConnected());
        } catch (RuntimeException failure) {
            return CompletableFuture.failedFuture(failure);
        }
    }

    private List<SyncEvent> stamp(List<SyncEvent> drafts) {
        if (drafts.size() > maxBatchSize) {
            throw SyncConfig.batchTooLarge(drafts.size(), maxBatchSize);
        }
        for (SyncEvent draft : drafts) {
            requireText("entityType", draft.entityType(), LONGEST_ENTITY_TYPE);
            require(draft.entityId() != null, "entityId: this field is required");
            require(draft.payload() == null || draft.payload().length <= LARGEST_PAYLOAD,
                    "payload: at most 32 KiB expected");
        }
        return drafts.stream()
                .map(draft -> new SyncEvent(UUID.randomUUID(), draft.type(), draft.entityId(), draft.entityType(),
                        identity, System.currentTimeMillis(), ++clock,
                        draft.payload() == null ? new byte[0] : draft.payload().clone()))
                .toList();
    }

    private static String checkKey(String key) {
        requireText("key", key, LONGEST_KEY);
        require(!CONTROL.matcher(key).find(), "key: it has a control character");
        return key;
    }

    private static void requireText(String name, String text, int longest) {
        require(text != null && !text.isEmpty() && text.length() <= longest && !HALF_A_CHARACTER.matcher(text).find(),
                name + ": 1 to " + longest + " characters of well-formed text expected");
    }

    private static void require(boolean holds, String message) {
        if (!holds) {
            throw SiloMeshException.refused("INVALID_ARGUMENT", message);
        }
    }

    private void deliver(SyncSubscriber subscriber, SyncEvent event) {
        boolean isWanted = event.type() == SyncEventType.STORAGE_SYNC_FULL || subscriber.types().contains(event.type());
        if (isWanted && isConnected() && subscribers.contains(subscriber)) {
            subscriber.onEvent(event);
        }
    }

    private void release(String lockKey, CompletableFuture<Void> released) {
        synchronized (this) {
            locks.remove(lockKey, released);
        }
        released.complete(null);
    }
}
