package silomesh;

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

/**
 * A provider without a node, for tests and for a single server. It keeps nothing when the process ends, and has no
 * storages. Subscribers and operations run on the calling thread, or after a wait on that of the lock's last holder.
 */
public final class InMemorySyncProvider implements SyncProvider {
    private static final int LARGEST_VALUE = 64 * 1024;

    private record Value(byte[] bytes, Long expiresAtNanos) {
        boolean hasExpired() {
            return expiresAtNanos != null && System.nanoTime() - expiresAtNanos >= 0;
        }
    }

    private final int maxBatchSize;
    private final Set<SyncSubscriber> subscribers = new CopyOnWriteArraySet<>();
    /** Delivers one event at a time, and logs what a subscriber throws. */
    private final GameThread delivery = new GameThread(Runnable::run);
    private final Map<String, Long> counters = new HashMap<>();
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
        subscribers.clear();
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
        if (!isConnected()) {
            throw SiloMeshClient.notConnected();
        }
        subscribers.add(subscriber);
    }

    @Override
    public void unsubscribe(SyncSubscriber subscriber) {
        subscribers.remove(subscriber);
    }

    @Override
    public <T> CompletableFuture<T> executeAtomic(String lockKey, Supplier<T> operation, Duration timeout) {
        CompletableFuture<Void> released = new CompletableFuture<>();
        return attempt(() -> locks.put(lockKey, released)).thenCompose(before -> {
            CompletableFuture<Void> free = before == null ? CompletableFuture.completedFuture(null) : before;
            CompletableFuture<T> result = free.thenApply(done -> true)
                    .completeOnTimeout(false, timeout.toNanos(), TimeUnit.NANOSECONDS)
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
        return attempt(() -> counters.merge(key, delta, Math::addExact));
    }

    @Override
    public CompletableFuture<byte[]> getState(String key) {
        return attempt(() -> {
            Value value = values.get(key);
            return value == null || value.hasExpired() ? null : value.bytes().clone();
        });
    }

    @Override
    public CompletableFuture<Void> setState(String key, byte[] value, Duration ttl) {
        return attempt(() -> {
            if (value != null && value.length > LARGEST_VALUE || ttl != null && ttl.toMillis() <= 0) {
                throw SiloMeshException.refused("INVALID_ARGUMENT", "at most 64 KiB and a ttl above 0 expected");
            }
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
        return drafts.stream()
                .map(draft -> new SyncEvent(UUID.randomUUID(), draft.type(), draft.entityId(), draft.entityType(),
                        identity, System.currentTimeMillis(), ++clock,
                        draft.payload() == null ? new byte[0] : draft.payload().clone()))
                .toList();
    }

    private void deliver(SyncSubscriber subscriber, SyncEvent event) {
        boolean isWanted = event.type() == SyncEventType.STORAGE_SYNC_FULL || subscriber.types().contains(event.type());
        if (isWanted && subscribers.contains(subscriber)) {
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
