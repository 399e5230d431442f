package silomesh;

import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;

/** Events, locks, counters and shared state of a cluster of game servers. */
public interface SyncProvider {
    /**
     * Connects to the cluster, and waits for a bounded time until a starting node has caught up. One that has never loaded
     * then refuses reads with {@code NOT_LOADED}. It fails with {@code CONFIG_INVALID} if the node has another server or
     * cluster id.
     */
    CompletableFuture<Void> connect(ServerIdentity identity);

    /** Completes when the earlier calls have been answered. Subscribers stay subscribed for the next connection. */
    CompletableFuture<Void> disconnect();

    /**
     * Whether calls are accepted. While the node restarts they still are, and wait for it. A client that has been
     * fenced learns of it from its next call.
     */
    boolean isConnected();

    /** Publishes an event to every server. The node assigns its id, origin, time and clock. */
    CompletableFuture<Void> publish(SyncEvent event);

    /** Publishes up to 1,000 events in order. If one is refused, none is published. */
    CompletableFuture<Void> publishBatch(List<SyncEvent> events);

    /** Delivers the events from now on to the subscriber, at least once, whenever the provider is connected. */
    void subscribe(SyncSubscriber subscriber);

    /** Ends a subscription. It does nothing if the subscriber is not subscribed. */
    void unsubscribe(SyncSubscriber subscriber);

    /**
     * Runs an operation on the game's executor while this server holds a lock of the whole cluster. The calls that the
     * operation makes are answered before the lock is released. The future fails with {@code LOCK_TIMEOUT} if the
     * operation has not run, and with {@code LOCK_LOST} if it ran and the lock was lost before its release. Even a
     * free lock takes a round trip between nodes, so the client waits half a second at least.
     */
    <T> CompletableFuture<T> executeAtomic(String lockKey, Supplier<T> operation, Duration timeout);

    /**
     * Adds to a counter and returns its value, clamped to a long. The call is strong whatever the default consistency
     * is, so a counter that only grows returns no value twice. It fails with {@code NO_QUORUM} if nothing was added.
     */
    CompletableFuture<Long> incrementCounter(String key, long delta);

    /** Returns a shared value, or null if it is absent or has expired. */
    CompletableFuture<byte[]> getState(String key);

    /** Sets a shared value of at most 64 KiB. A null value removes it, and a null ttl keeps it for ever. */
    CompletableFuture<Void> setState(String key, byte[] value, Duration ttl);
}
