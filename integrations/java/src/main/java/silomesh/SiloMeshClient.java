package silomesh;

import java.io.IOException;
import java.lang.System.Logger.Level;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Base64;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.regex.Pattern;
import java.util.stream.Stream;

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
 * session.storage("vault").insert(Item.of("diamond"), 64); // See InventorySession.
 * mesh.flush();
 * }</pre>
 *
 * <p>Calls are queued, and {@link #flush} sends them as one request. While the node is away they wait, and each takes
 * effect once however often its request has to be repeated. The class is thread-safe.
 *
 * <p>Up to 65,536 calls wait. A waiting take without a session holds up the later calls with the same {@code by}, or
 * else on the same storage. Quantities beyond a {@code long} read as {@code Long.MAX_VALUE}. If the mesh has its own
 * {@code itemNamespace}, leave that prefix out of the id of an item, or it will not equal the one that the node
 * returns.
 */
public final class SiloMeshClient implements SyncProvider, AutoCloseable {
    private static final Duration CONNECT_TIMEOUT = Duration.ofSeconds(30);
    private static final Duration LONGEST_START = Duration.ofMinutes(1);
    private static final long ASK_STARTING_EVERY_MS = 50;
    private static final Duration CLOSE_TIMEOUT = Duration.ofSeconds(5);
    /** Each lock that is awaited occupies one of the node's request slots. */
    private static final int MOST_LOCKS = 32;
    /** Even a free lock takes a round trip to the leader. */
    private static final long SHORTEST_LOCK_WAIT_NANOS = TimeUnit.MILLISECONDS.toNanos(500);
    private static final Duration LEVEL_TIMEOUT = Duration.ofSeconds(5);
    private static final int MOST_LOGGED = 20;
    private static final Pattern NAME = Pattern.compile("[A-Za-z0-9][A-Za-z0-9_.-]{0,55}");
    /** These wait for other servers, so they have a lane of their own and never delay the items. */
    private static final Pattern STRONG = Pattern.compile(
            "flush|saves\\.replicate|ledger\\.search|(counters|strongCounters|registries)\\..*"
                    + "|(anchors|transfers|containerTransfers|storages)\\.(create|update|delete|get|list)");

    private record Connection(ServerIdentity node, Lane main, Lane strong, Attendant attendant) {
        boolean isFenced() {
            return main.isFenced() || strong.isFenced();
        }
    }

    private final Transport transport;
    private final String name;
    private final GameThread game;
    private final Workers workers;
    private final Map<Scope, InventorySession> sessions = new ConcurrentHashMap<>();
    private final StoreThreads storeThreads = new StoreThreads();
    private final LastSaves lastSaves = new LastSaves();
    private final Autosaves autosaves = new Autosaves();
    private final Custody custody = new Custody();
    private final FailedScopes failedScopes = new FailedScopes();
    /** The few calls of sessions whose use on a wrong thread has been logged. */
    private final Set<String> warnedCalls = ConcurrentHashMap.newKeySet();
    private final Views views = new Views(this);
    private final Semaphore lockSlots = new Semaphore(MOST_LOCKS, true);
    private final Set<Subscription> subscriptions = ConcurrentHashMap.newKeySet();
    /** Each has its subscription of the present connection, or null without one. The client's lock guards the map. */
    private final Map<SyncSubscriber, Subscription> subscribers = new HashMap<>();
    /** Claims are made one at a time, so that two calls of connect cannot fence each other. */
    private final Semaphore connecting = new Semaphore(1);
    private volatile Connection connection;
    private final LentStores lentStores = new LentStores();
    private volatile ConsistencyLevel providerLevel = ConsistencyLevel.LOCAL;
    private volatile int maxBatchSize = SyncConfig.LARGEST_BATCH;
    private volatile List<Thread> endingLanes = List.of();
    /** Counts the disconnections, which tells a connect that it has been overtaken. */
    private volatile int closings;

    /**
     * Creates a client, which does nothing before {@link #connect()}.
     *
     * @param url where the node serves the game API, such as {@code http://127.0.0.1:7420}
     * @param tokenFile the node's {@code game-api.token}
     * @param name up to 56 letters, digits and {@code _.-}; the same after each restart, and unique on this node,
     *     because a client that connects fences every earlier one of its name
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
        this.game = new GameThread(Objects.requireNonNull(game));
        this.workers = new Workers(transport, this.game);
    }

    /**
     * Connects to the node, whatever its identity. It waits up to 30 seconds for the node to answer, and then until a
     * starting node has caught up: for ten seconds, or for a minute if that is a new one that reaches its mesh.
     */
    public CompletableFuture<Void> connect() {
        return connect(null);
    }

    @Override
    public CompletableFuture<Void> connect(ServerIdentity identity) {
        int closingsBefore = closings;
        game.setClosed(false);
        return workers.submit("connect", () -> {
            connecting.acquire();
            try {
                ServerIdentity node = greet(identity);
                long endNanos = System.nanoTime() + CONNECT_TIMEOUT.toNanos();
                synchronized (this) {
                    if (connection != null && connection.isFenced()) {
                        endLanes();
                    }
                }
                if (connection == null) {
                    openLanes(node, closingsBefore, endNanos);
                }
                return null;
            } finally {
                connecting.release();
            }
        });
    }

    /** Connects as the configuration's server. The writes of {@link SyncProvider} then wait for its level. */
    public CompletableFuture<Void> connectWith(SyncConfig config) {
        providerLevel = config.defaultConsistency();
        maxBatchSize = config.maxBatchSize();
        return connect(config.localServer());
    }

    /** Like {@link #close()}, but without blocking. */
    @Override
    public CompletableFuture<Void> disconnect() {
        Closing closing = new Closing();
        return Workers.detached("disconnect", game, () -> {
            closing.finish(CLOSE_TIMEOUT, thread -> {});
            return null;
        });
    }

    /** Calls {@link #close(Duration)} with five seconds. */
    @Override
    public void close() {
        close(CLOSE_TIMEOUT);
    }

    /**
     * Sends the waiting calls, and then ends every call, session, lock and thread. It blocks for the timeout and about
     * three more seconds at most. Call it on the game's thread, where it also runs the outstanding callbacks, even if the
     * executor no longer accepts any. Elsewhere it runs them only in that case.
     *
     * @param timeout how long to wait for the node's answers, and then again for last saves in a {@link SaveStore}
     * @return the calls that got no answer, which are logged too
     */
    public CloseReport close(Duration timeout) {
        return new Closing().finish(timeout, GameThread::runForClose);
    }

    @Override
    public boolean isConnected() {
        Connection current = connection;
        return current != null && !current.isFenced();
    }

    /** Asks the node how far it takes part in its mesh. A {@link StorageView} follows this by itself. */
    public CompletableFuture<Standing> standing() {
        return call("standing", Map.of()).thenApply(result -> Json.constant(Standing.class, result.get("standing")));
    }

    /**
     * The players and chunks whose session has ended here, and whose last save a {@link SaveStore} lacks so far. After
     * {@link #close}, tell the owner about them: each goes on from an earlier save. A client goes on trying to store up
     * to 16,384 such saves, with 128 MiB in all.
     */
    public List<Scope> unsaved() {
        return lastSaves.unsaved();
    }

    /**
     * Lets the client reconcile the saves that a crash has left open in this store, so that no unsaved move waits for its
     * player's return. Call it once at the start, before or after {@link #connect()}, with the store that the sessions use.
     * Otherwise that work begins with the first {@linkplain SessionBuilder#load login}, which lends its store.
     *
     * <p>The work runs in the background while the client is connected, and gives way to logins. It creates no save and ends
     * no session. A state keeps its bytes, and a move that cannot be undone becomes a {@linkplain SaveStore.Save#debts debt}.
     *
     * <p>It begins once the node has reached a majority of the voters. It leaves a save alone that is open in another
     * game, which it tells by the client's name, and one that shows no trace of its last session on this server, as in
     * an old copy of the store. If the store is the right one, use {@code silo-mesh saves settle}. The client also
     * knows the stores of the latest player and the latest chunk, so a game with more lends one that chooses among
     * them by the scope.
     *
     * @throws IllegalStateException if the client has another store already
     */
    public synchronized void lendStore(SaveStore store) {
        lending(() -> lentStores.lend(store));
    }

    synchronized void loading(Scope scope, SaveStore store) {
        lending(() -> lentStores.loading(scope, store));
    }

    private void lending(Runnable change) {
        boolean isFirst = lentStores.isEmpty();
        change.run();
        if (isFirst) {
            startReconciler();
        }
    }

    /**
     * Reports an autosave, in which the engine writes all loaded players and chunks. Nobody else can take what a session has
     * inserted until such a save has it. Call this once at the start, before any session is opened, then for each autosave,
     * and a last time before {@link #close}. It may be called on any thread.
     *
     * <pre>{@code
     * mesh.autosave(() -> engine.saveAll().thenApply(done -> Set.of()));
     * }</pre>
     *
     * @param write is called at once, and begins the autosave unless the engine is about to. Its result completes when
     *     everything is on disk, with the scopes that the engine has failed to write, or fails if it cannot tell which. Those
     *     sessions refuse moves with {@code SAVE_OVERDUE} until they are saved.
     * @return completes when the node has been told, and fails if the autosave has
     */
    public CompletableFuture<Void> autosave(Supplier<? extends CompletionStage<? extends Collection<Scope>>> write) {
        return autosaves.report(Objects.requireNonNull(write)).whenCompleteAsync((done, failure) -> {}, game);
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

    /** The blocks that give access to storages. */
    public Entities<Anchor> anchors() {
        return Entities.anchors(this);
    }

    /** The transfers between the storages of two anchors. */
    public Entities<Transfer> transfers() {
        return Entities.transfers(this);
    }

    /** The transfers between a container and the storage of an anchor. */
    public Entities<ContainerTransfer> containerTransfers() {
        return Entities.containerTransfers(this);
    }

    /**
     * Makes any operation of the game API, such as {@code storages.get}, and returns its result. The fields may hold
     * maps, lists, strings, numbers, booleans, byte arrays, items and scopes. Operations on anchors, transfers, storage
     * definitions, strong counters and the ledger are ordered among themselves, but not relative to the others.
     */
    public CompletableFuture<Map<String, Object>> call(String operation, Map<String, ?> fields) {
        Connection current = connection;
        if (current == null) {
            return CompletableFuture.failedFuture(notConnected());
        }
        Map<String, Object> json = Json.fields("op", operation);
        json.putAll(fields);
        Lane lane = STRONG.matcher(operation).matches() ? current.strong() : current.main();
        return enqueue(lane, Json.write(json), Function.identity());
    }

    /** Completes when the writes of all earlier calls have reached a level. If it fails, they remain. */
    public CompletableFuture<Void> reached(ConsistencyLevel level, Duration timeout) {
        Connection current = connection;
        if (current == null) {
            return CompletableFuture.failedFuture(notConnected());
        }
        Map<String, Object> fields = Map.of("level", level.name(), "timeoutMs", timeout.toMillis());
        return current.main().drained().thenCompose(sent -> call("flush", fields)).thenApply(result -> null);
    }

    @Override
    public CompletableFuture<Void> publish(SyncEvent event) {
        return publishBatch(List.of(event));
    }

    @Override
    public CompletableFuture<Void> publishBatch(List<SyncEvent> events) {
        if (events.size() > maxBatchSize) {
            return CompletableFuture.failedFuture(SyncConfig.batchTooLarge(events.size(), maxBatchSize));
        }
        List<Map<String, Object>> drafts = events.stream()
                .map(event -> Json.fields(
                        "type", event.type().publishedName(),
                        "entityType", event.entityType(),
                        "entityId", Objects.toString(event.entityId(), null),
                        "payload", event.payload()))
                .toList();
        return write("events.publish", Map.of("events", drafts)).thenApply(result -> null);
    }

    @Override
    public synchronized void subscribe(SyncSubscriber subscriber) {
        if (subscribers.get(subscriber) == null) {
            subscribers.put(subscriber, connection == null ? null : listenFor(subscriber));
        }
    }

    private Subscription listenFor(SyncSubscriber subscriber) {
        String clusterId = connected().node().clusterId();
        List<String> types = subscriber.types().stream()
                .flatMap(type -> Stream.of(type.name(), type.publishedName()))
                .distinct()
                .toList();
        return listen(types, null, event -> subscriber.onEvent(event.toSyncEvent(clusterId)));
    }

    @Override
    public synchronized void unsubscribe(SyncSubscriber subscriber) {
        Subscription subscription = subscribers.remove(subscriber);
        if (subscription != null) {
            subscription.close();
        }
    }

    /**
     * Delivers events of these types at least once, and {@code STORAGE_SYNC_FULL} in place of any that were missed.
     *
     * @param types names of {@link SyncEventType}, {@code WITHDRAWAL_COMPENSATED}, {@code CONTAINER_TRANSFER_…} or
     *     {@code custom:…}
     * @param cursor a saved {@link Subscription#cursor}, {@link Subscription#OLDEST}, or null to begin before the next
     *     call of this client
     * @param listener runs on the game's executor
     */
    public Subscription listen(List<String> types, String cursor, Consumer<MeshEvent> listener) {
        Connection current = connected();
        Subscription subscription = new Subscription(transport, game, types, cursor, listener);
        subscriptions.removeIf(Subscription::isClosed);
        subscriptions.add(subscription);
        CompletableFuture<Void> started = subscription.start(workers);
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
        long waitNanos = Math.max(SHORTEST_LOCK_WAIT_NANOS, TimeUnit.NANOSECONDS.convert(timeout));
        long endNanos = System.nanoTime() + waitNanos;
        return workers.submit("lock " + key, () -> {
            if (!lockSlots.tryAcquire(waitNanos, TimeUnit.NANOSECONDS)) {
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
        return incrementCounter(key, delta, ConsistencyLevel.STRONG);
    }

    /**
     * Adds to a counter at a level. One below {@code STRONG} needs no agreement and returns the sum that this server
     * sees, so while anybody adds at such a level, two calls may return the same value.
     */
    public CompletableFuture<Long> incrementCounter(String key, long delta, ConsistencyLevel level) {
        Map<String, String> fields = Map.of("key", key, "delta", Long.toString(delta));
        CompletableFuture<Map<String, Object>> added = level == ConsistencyLevel.STRONG
                ? call("counters.add", fields)
                : write("eventualCounters.add", fields, level);
        return added.thenApply(result -> Json.quantity(result, "value"));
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
        return write("state.set", Json.fields("key", key, "value", value, "timeToLiveMs", timeToLiveMs))
                .thenApply(result -> null);
    }

    <T> CompletableFuture<T> enqueue(String operation, Function<Map<String, Object>, T> decode) {
        Connection current = connection;
        return current == null
                ? CompletableFuture.failedFuture(notConnected())
                : enqueue(current.main(), operation, decode);
    }

    /** The receiver hears of a refusal at once. */
    void enqueue(String operation, SessionThread session, Lane.Receiver receiver) {
        Connection current = connection;
        SiloMeshException refusal =
                current == null ? notConnected() : current.main().enqueue(operation, session, receiver);
        if (refusal != null) {
            receiver.book(Map.of(), refusal);
            receiver.complete(Map.of(), refusal);
        }
    }

    GameThread game() {
        return game;
    }

    Map<Scope, InventorySession> sessions() {
        return sessions;
    }

    String name() {
        return name;
    }

    StoreThreads storeThreads() {
        return storeThreads;
    }

    Autosaves autosaves() {
        return autosaves;
    }

    Custody custody() {
        return custody;
    }

    LastSaves lastSaves() {
        return lastSaves;
    }

    FailedScopes failedScopes() {
        return failedScopes;
    }

    Set<String> warnedCalls() {
        return warnedCalls;
    }

    /** Null while the client is closed. */
    Attendant attendant() {
        Connection current = connection;
        return current == null ? null : current.attendant();
    }

    Views views() {
        return views;
    }

    /** A write of the provider. If it does not reach the level it still stands, so the failure is indeterminate. */
    private CompletableFuture<Map<String, Object>> write(String operation, Map<String, ?> fields) {
        return write(operation, fields, providerLevel);
    }

    private CompletableFuture<Map<String, Object>> write(
            String operation, Map<String, ?> fields, ConsistencyLevel level) {
        CompletableFuture<Map<String, Object>> written = call(operation, fields);
        if (level.compareTo(ConsistencyLevel.QUORUM) < 0) {
            return written;
        }
        return written.thenCompose(result -> reached(level, LEVEL_TIMEOUT).handle((done, failure) -> {
            if (failure != null) {
                String message = "the write stands, but has not reached " + level + ": " + failure.getMessage();
                throw new SiloMeshException("LEVEL_NOT_REACHED", message, false, true);
            }
            return result;
        }));
    }

    private static <T> CompletableFuture<T> enqueue(
            Lane lane, String operation, Function<Map<String, Object>, T> decode) {
        CompletableFuture<T> future = new CompletableFuture<>();
        SiloMeshException refusal = lane.enqueue(operation, null, (result, failure) -> {
            try {
                if (failure == null) {
                    future.complete(decode.apply(result));
                } else {
                    future.completeExceptionally(failure);
                }
            } catch (RuntimeException unreadable) {
                future.completeExceptionally(unreadable);
            }
        });
        return refusal == null ? future : CompletableFuture.failedFuture(refusal);
    }

    static SiloMeshException notConnected() {
        return SiloMeshException.refused("NOT_CONNECTED", "the client is not connected; call connect first");
    }

    private <T> T runLocked(MeshLock lock, Connection current, Function<MeshLock, CompletableFuture<T>> operation)
            throws InterruptedException {
        CompletableFuture<MeshLock> turn = new CompletableFuture<>();
        CompletableFuture<T> result = turn.thenCompose(operation);
        boolean wasHeld;
        try {
            game.execute(() -> turn.complete(lock));
            lock.holdUntil(result);
            lock.holdUntil(CompletableFuture.allOf(current.main().drained(), current.strong().drained()));
        } catch (InterruptedException closed) {
            // An operation that has not begun must not run without the lock.
            throw turn.completeExceptionally(notConnected()) ? notConnected() : lockLost();
        } finally {
            wasHeld = lock.release();
        }
        T value = result.join();
        if (!wasHeld) {
            throw lockLost();
        }
        return value;
    }

    private static SiloMeshException lockLost() {
        return new SiloMeshException("LOCK_LOST", "the lock may have been lost while the operation ran", false, true);
    }

    /** The identity is checked before any claim, so that a wrong address fences nobody. */
    private Map<String, Object> askNode() throws Exception {
        long endNanos = System.nanoTime() + CONNECT_TIMEOUT.toNanos();
        return persist(endNanos, () -> transport.get("/v1/client", Map.of("name", name)));
    }

    private ServerIdentity greet(ServerIdentity expected) throws Exception {
        Map<String, Object> answer = askNode();
        ServerIdentity node =
                new ServerIdentity((String) answer.get("serverId"), (String) answer.get("clusterId"), "", 0);
        if (expected != null && !node.equals(new ServerIdentity(expected.serverId(), expected.clusterId(), "", 0))) {
            String message = "the node is " + node.serverId() + " of " + node.clusterId() + ", not " + expected;
            throw SiloMeshException.refused("CONFIG_INVALID", message);
        }
        if (!(answer.get("version") instanceof String version) || version.matches("0\\..*")) {
            throw SiloMeshException.refused("CONFIG_INVALID", "this client needs a node of 1.0.0 or later; upgrade the node first");
        }
        // The node bounds this wait, unless it keeps restarting.
        long endNanos = System.nanoTime() + LONGEST_START.toNanos();
        while (answer.containsKey("starting") && System.nanoTime() - endNanos < 0) {
            Thread.sleep(ASK_STARTING_EVERY_MS);
            answer = askNode();
        }
        return node;
    }

    private void openLanes(ServerIdentity node, int closingsBefore, long endNanos) throws Exception {
        // The claim would fence the calls that an earlier connection is still sending.
        Workers.join(endingLanes, CLOSE_TIMEOUT.toMillis());
        String instance = UUID.randomUUID().toString();
        long main = claim(name, instance, endNanos);
        long strong = claim(name + ".strong", instance, endNanos);
        synchronized (this) {
            if (closings != closingsBefore) {
                throw notConnected();
            }
            connection = new Connection(
                    node,
                    new Lane(name, instance, main, transport, game, workers),
                    new Lane(name + ".strong", instance, strong, transport, game, workers),
                    new Attendant(name, instance, transport, workers));
            subscribers.replaceAll((subscriber, running) -> running == null ? listenFor(subscriber) : running);
            startReconciler();
        }
    }

    /** Whether the client is connected to the node of this server. */
    boolean isConnectedTo(String serverId) {
        Connection current = connection;
        return current != null && current.node().serverId().equals(serverId);
    }

    private synchronized void startReconciler() {
        if (!lentStores.isEmpty() && connection != null) {
            workers.start("reconciler", new StoreReconciler(this, lentStores, transport, connection.attendant()));
        }
    }

    /** Refuses further calls, and returns the lanes, which still send those that are waiting. */
    private synchronized List<Lane> endLanes() {
        if (connection == null) {
            return List.of();
        }
        List<Lane> lanes = List.of(connection.main(), connection.strong());
        connection = null;
        endingLanes = lanes.stream().map(Lane::thread).toList();
        lanes.forEach(Lane::end);
        return lanes;
    }

    private long claim(String lane, String instance, long endNanos) throws Exception {
        byte[] body = Json.write(Map.of("name", lane, "instance", instance)).getBytes(StandardCharsets.UTF_8);
        return (Long) persist(endNanos, () -> transport.post("/v1/client", body)).get("sequence");
    }

    private static <T> T persist(long endNanos, Callable<T> call) throws Exception {
        for (int failures = 0; ; Transport.pause(failures++)) {
            try {
                return call.call();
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

    /** One disconnection. Creating it refuses further calls, and it leaves a later connection alone. */
    private final class Closing {
        private final List<Lane> lanes;
        private final Attendant attendant;
        private final List<Thread> threads;
        private final List<InventorySession> open = List.copyOf(sessions.values());
        private final List<StorageView> shown = views.all();

        Closing() {
            synchronized (SiloMeshClient.this) {
                threads = workers.running();
                attendant = attendant();
                lanes = endLanes();
                closings++;
                subscriptions.forEach(Subscription::close);
                subscriptions.clear();
                subscribers.replaceAll((subscriber, ended) -> null);
            }
        }

        CloseReport finish(Duration timeout, Consumer<GameThread> runTasks) {
            Runnable runCallbacks = () -> Stream.concat(open.stream().map(InventorySession::thread), Stream.of(game))
                    .distinct()
                    .forEach(runTasks);
            Workers.join(endingLanes, timeout.toMillis());
            runCallbacks.run();
            workers.stop(threads);
            List<CompletableFuture<?>> snapshots = new ArrayList<>();
            open.forEach(session -> snapshots.add(session.closeFromAnyThread()));
            game.execute(() -> shown.forEach(StorageView::close));
            game.setClosed(connection == null);
            runCallbacks.run();
            lastSaves.await(snapshots, timeout);
            runCallbacks.run();
            if (attendant != null) {
                attendant.reportLastSaves();
            }
            List<String> unknown = new ArrayList<>();
            List<String> unsent = new ArrayList<>();
            for (Lane lane : lanes) {
                unknown.addAll(lane.givenUp().unknown());
                unsent.addAll(lane.givenUp().unsent());
            }
            if (!unknown.isEmpty() || !unsent.isEmpty()) {
                String message = "{0} has closed with {1} calls unsent, and {2} whose outcome is unknown: {3}";
                List<String> shown = unknown.subList(0, Math.min(unknown.size(), MOST_LOGGED));
                Workers.LOG.log(Level.WARNING, message, name, unsent.size(), unknown.size(), shown);
            }
            return new CloseReport(List.copyOf(unknown), List.copyOf(unsent));
        }
    }
}
