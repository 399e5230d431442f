package silomesh;

import java.io.IOException;
import java.net.URI;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.regex.Pattern;

/**
 * A game's connection to the silo-mesh node that runs beside it.
 *
 * <pre>{@code
 * TickExecutor game = new TickExecutor();
 * SiloMeshClient mesh = new SiloMeshClient(URI.create("http://127.0.0.1:7420"), tokenFile, "lobby", game);
 * game.await(mesh.connect(), Duration.ofMinutes(1));
 *
 * // In each tick:
 * game.runPending();
 * mesh.storage("vault").insert(Item.of("diamond"), 64).thenAccept(amount -> ...);
 * mesh.flush();
 * }</pre>
 *
 * <p>Calls are queued, and {@link #flush} sends them as one request. While the node is away they wait, and each takes
 * effect once however often its request has to be repeated. The class is thread-safe.
 */
public final class SiloMeshClient implements SyncProvider, AutoCloseable {
    private static final Duration CONNECT_TIMEOUT = Duration.ofSeconds(30);
    private static final long CLOSE_TIMEOUT_MS = 5_000;
    /** Each lock that is awaited occupies one of the node's request slots. */
    private static final int MOST_LOCKS = 32;
    private static final Pattern NAME = Pattern.compile("[A-Za-z0-9][A-Za-z0-9_.-]{0,55}");
    /** These wait for a majority of servers, so they have a lane of their own and never delay the items. */
    private static final Pattern STRONG = Pattern.compile(
            "strongCounters\\..*|(anchors|transfers|containerTransfers|storages)\\.(create|update|delete|get|list)");

    private record Connection(ServerIdentity node, Lane main, Lane strong) {}

    private final Transport transport;
    private final String name;
    private final Executor game;
    private final Semaphore lockSlots = new Semaphore(MOST_LOCKS, true);
    private final Set<Subscription> subscriptions = ConcurrentHashMap.newKeySet();
    private final Map<SyncSubscriber, Subscription> subscribers = new ConcurrentHashMap<>();
    private volatile Connection connection;

    /**
     * Creates a client, which does nothing before {@link #connect()}.
     *
     * @param url where the node serves the game API, such as {@code http://127.0.0.1:7420}
     * @param tokenFile the node's {@code game-api.token}
     * @param name up to 56 letters, digits and {@code _.-}; the same after each restart, and unique on this node
     * @param game runs all callbacks, one at a time and in order, normally on the game's thread
     */
    public SiloMeshClient(URI url, Path tokenFile, String name, Executor game) {
        if (!NAME.matcher(name).matches()) {
            throw new IllegalArgumentException("name: up to 56 letters, digits and _ . - expected, not " + name);
        }
        if (!"http".equals(url.getScheme()) && !"https".equals(url.getScheme())) {
            throw new IllegalArgumentException("url: one like http://127.0.0.1:7420 expected, not " + url);
        }
        this.transport = new Transport(url, Objects.requireNonNull(tokenFile));
        this.name = name;
        this.game = Objects.requireNonNull(game);
    }

    /** Connects to the node, whatever its identity. It waits up to 30 seconds for a node that is still starting. */
    public CompletableFuture<Void> connect() {
        return connect(null);
    }

    @Override
    public CompletableFuture<Void> connect(ServerIdentity identity) {
        return Threads.offThread("connect", game, () -> {
            ServerIdentity node = greet();
            if (identity != null
                    && !node.equals(new ServerIdentity(identity.serverId(), identity.clusterId(), "", 0))) {
                String message = "the node is " + node.serverId() + " of " + node.clusterId() + ", not " + identity;
                throw SiloMeshException.refused("CONFIG_INVALID", message);
            }
            synchronized (this) {
                if (connection == null) {
                    Lane main = new Lane(name, transport, game);
                    connection = new Connection(node, main, new Lane(name + ".strong", transport, game));
                }
            }
            return null;
        });
    }

    @Override
    public CompletableFuture<Void> disconnect() {
        List<Lane> lanes = end();
        return Threads.offThread("disconnect", game, () -> {
            awaitEnd(lanes);
            return null;
        });
    }

    /** Disconnects, and blocks for a few seconds at most until the waiting calls have been sent. */
    @Override
    public void close() {
        try {
            awaitEnd(end());
        } catch (InterruptedException interrupted) {
            Thread.currentThread().interrupt();
        }
    }

    @Override
    public boolean isConnected() {
        return connection != null;
    }

    /** Sends the calls so far as one request. Call it at the end of each tick; otherwise calls go out after 50 ms. */
    public void flush() {
        Connection current = connection;
        if (current != null) {
            current.main().flush();
            current.strong().flush();
        }
    }

    /** The storage with this id that all servers share. The first deposit creates it. */
    public Storage storage(String id) {
        return storage(id, null);
    }

    /** The storage with this id that only the hosts of a world have. */
    public Storage storage(String id, String world) {
        return new Storage(this, Objects.requireNonNull(id), world, null, null);
    }

    /**
     * Makes any operation of the game API, such as {@code anchors.create}, and returns its result. The fields may hold
     * maps, lists, strings, numbers, booleans, byte arrays, items and scopes. Operations on anchors, transfers, storage
     * definitions and strong counters are ordered among themselves, but not relative to the others.
     */
    public CompletableFuture<Map<String, Object>> call(String operation, Map<String, ?> fields) {
        Connection current = connection;
        if (current == null) {
            return CompletableFuture.failedFuture(notConnected());
        }
        Map<String, Object> json = Json.fields("op", operation);
        json.putAll(fields);
        Lane lane = STRONG.matcher(operation).matches() ? current.strong() : current.main();
        return lane.enqueue(Json.write(json), Function.identity());
    }

    @Override
    public CompletableFuture<Void> publish(SyncEvent event) {
        return publishBatch(List.of(event));
    }

    @Override
    public CompletableFuture<Void> publishBatch(List<SyncEvent> events) {
        List<Map<String, Object>> drafts = events.stream()
                .map(event -> Json.fields(
                        "type", event.type().name(),
                        "entityType", event.entityType(),
                        "entityId", Objects.toString(event.entityId(), null),
                        "payload", event.payload()))
                .toList();
        return call("events.publish", Map.of("events", drafts)).thenApply(result -> null);
    }

    @Override
    public void subscribe(SyncSubscriber subscriber) {
        String clusterId = connected().node().clusterId();
        List<String> types = subscriber.types().stream().map(SyncEventType::name).toList();
        subscribers.computeIfAbsent(
                subscriber, added -> listen(types, null, event -> added.onEvent(event.toSyncEvent(clusterId))));
    }

    @Override
    public void unsubscribe(SyncSubscriber subscriber) {
        Subscription subscription = subscribers.remove(subscriber);
        if (subscription != null) {
            subscription.close();
        }
    }

    /**
     * Delivers events of these types at least once, and {@code STORAGE_SYNC_FULL} in place of any that were missed.
     *
     * @param types names of {@link SyncEventType}, {@code WITHDRAWAL_COMPENSATED} or {@code custom:…}
     * @param cursor a saved {@link Subscription#cursor}, or null to begin before the next call of this client
     * @param listener runs on the game's executor
     */
    public Subscription listen(List<String> types, String cursor, Consumer<MeshEvent> listener) {
        Connection current = connected();
        Subscription subscription = new Subscription(transport, game, types, cursor, listener);
        subscriptions.removeIf(Subscription::isClosed);
        subscriptions.add(subscription);
        CompletableFuture<Void> started = subscription.start();
        current.main().sendAfter(started);
        current.strong().sendAfter(started);
        return subscription;
    }

    @Override
    public <T> CompletableFuture<T> executeAtomic(String lockKey, Supplier<T> operation, Duration timeout) {
        return withLock(lockKey, timeout, lock -> CompletableFuture.completedFuture(operation.get()));
    }

    /**
     * Like {@link #executeAtomic}, for an operation that needs the fencing token or several round trips. The lock is
     * held until the operation's future completes. Locks are not reentrant.
     */
    public <T> CompletableFuture<T> withLock(
            String key, Duration timeout, Function<MeshLock, CompletableFuture<T>> operation) {
        Connection current = connection;
        if (current == null) {
            return CompletableFuture.failedFuture(notConnected());
        }
        long endNanos = System.nanoTime() + timeout.toNanos();
        return Threads.offThread("lock " + key, game, () -> {
            if (!lockSlots.tryAcquire(timeout.toNanos(), TimeUnit.NANOSECONDS)) {
                throw new SiloMeshException("LOCK_TIMEOUT", MOST_LOCKS + " other locks are in use", true, false);
            }
            try {
                MeshLock lock = new MeshLock(transport, key);
                lock.acquire(endNanos);
                return runLocked(lock, current, operation);
            } finally {
                lockSlots.release();
            }
        });
    }

    @Override
    public CompletableFuture<Long> incrementCounter(String key, long delta) {
        return call("counters.add", Map.of("key", key, "delta", Long.toString(delta)))
                .thenApply(result -> Json.quantity(result, "value"));
    }

    @Override
    public CompletableFuture<byte[]> getState(String key) {
        return call("state.get", Map.of("key", key))
                .thenApply(result -> (String) result.get("value"))
                .thenApply(value -> value == null ? null : Base64.getDecoder().decode(value));
    }

    @Override
    public CompletableFuture<Void> setState(String key, byte[] value, Duration ttl) {
        Long timeToLiveMs = ttl == null ? null : ttl.toMillis();
        return call("state.set", Json.fields("key", key, "value", value, "timeToLiveMs", timeToLiveMs))
                .thenApply(result -> null);
    }

    <T> CompletableFuture<T> enqueue(String operation, Function<Map<String, Object>, T> decode) {
        Connection current = connection;
        return current == null
                ? CompletableFuture.failedFuture(notConnected())
                : current.main().enqueue(operation, decode);
    }

    Executor game() {
        return game;
    }

    static SiloMeshException notConnected() {
        return SiloMeshException.refused("NOT_CONNECTED", "the client is not connected; call connect first");
    }

    private <T> T runLocked(MeshLock lock, Connection current, Function<MeshLock, CompletableFuture<T>> operation)
            throws InterruptedException {
        CompletableFuture<T> result;
        boolean wasHeld;
        try {
            result = CompletableFuture.completedFuture(lock).thenComposeAsync(operation, game);
            lock.holdUntil(result);
            lock.holdUntil(CompletableFuture.allOf(current.main().drained(), current.strong().drained()));
        } finally {
            wasHeld = lock.release();
        }
        T value = result.join();
        if (!wasHeld) {
            throw new SiloMeshException(
                    "LOCK_LOST", "the lock may have been lost while the operation ran", false, true);
        }
        return value;
    }

    private ServerIdentity greet() throws InterruptedException {
        long endNanos = System.nanoTime() + CONNECT_TIMEOUT.toNanos();
        for (int failures = 0; ; Transport.pause(failures++)) {
            try {
                Map<String, Object> node = transport.get("/v1/client", Map.of("name", name));
                return new ServerIdentity((String) node.get("serverId"), (String) node.get("clusterId"), "", 0);
            } catch (IOException away) {
                if (System.nanoTime() - endNanos >= 0) {
                    String message = "no node answers; start it with `silo-mesh up --game-api`: " + away;
                    throw new SiloMeshException("NOT_CONNECTED", message, true, false);
                }
            }
        }
    }

    private Connection connected() {
        Connection current = connection;
        if (current == null) {
            throw notConnected();
        }
        return current;
    }

    private synchronized List<Lane> end() {
        List<Lane> lanes = connection == null ? List.of() : List.of(connection.main(), connection.strong());
        connection = null;
        subscriptions.forEach(Subscription::close);
        subscriptions.clear();
        subscribers.clear();
        lanes.forEach(Lane::end);
        return lanes;
    }

    private static void awaitEnd(List<Lane> lanes) throws InterruptedException {
        for (Lane lane : lanes) {
            lane.awaitEnd(CLOSE_TIMEOUT_MS);
        }
    }
}
