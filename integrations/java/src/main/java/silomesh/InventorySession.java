package silomesh;

import java.lang.System.Logger.Level;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import silomesh.SessionPhase.Step;

/**
 * A player or a chest that is loaded on this server. It moves items between an {@link Inventory} and storages, and
 * keeps a short text, the stamp, beside the items. The stamp is right at every tick and includes the moves in flight,
 * so the engine may save whenever it likes, with or without a node. Wherever that save is loaded, the moves that it
 * lacks are undone.
 *
 * <pre>{@code
 * mesh.autosave(engine::saveAll); // at the start, and for each autosave
 * InventorySession session = InventorySession.open(mesh, Scope.player(id), storedStamp, inventory);
 * session.ended().exceptionally(failure -> { player.kick(failure); return null; });
 * session.storage("vault").insert(Item.of("diamond"), 64); // once session.isReady()
 * session.close(); // at logout, before the engine's last save
 * }</pre>
 *
 * <p>{@link #builder} has further options, and loads players from a {@link SaveStore}. A move or a save that
 * is called on another thread than that of the session's executor is queued for it. {@link #close} and {@link #debts} cannot
 * be queued; see {@link SessionBuilder#requireThread}.
 */
public final class InventorySession implements AutoCloseable {
    private static final long ASK_AGAIN_MS = 20;
    private static final long SETTLE_EVERY_MS = 1_000;
    private static final long RECONCILE_EVERY_MS = 500;
    private static final Pattern AWAITED_SERVER = Pattern.compile("has to wait for server (\\S+): ");

    /**
     * What a move has done.
     *
     * @param gains what the storages gave, or took if negative
     * @param value the result for the caller
     */
    record Moved<T>(Map<Item, Long> gains, T value) {}

    private final SiloMeshClient client;
    private final Scope scope;
    private final SessionThread thread;
    private final SessionContext context;
    private final ThreadGuard guard;
    private final Saver saver;
    private final ItemContainer inventory;
    private final Account account;
    private final OfferQueue offers = new OfferQueue();
    private final StallReports stalls = new StallReports();
    private final CompletableFuture<Void> ready = new CompletableFuture<>();
    private final CompletableFuture<Void> ended = new CompletableFuture<>();
    /** Completes when a session that is being released has no move in flight. */
    private final CompletableFuture<Void> idle = new CompletableFuture<>();

    /** Only {@link #take} changes it. */
    private final AtomicReference<SessionPhase> phase = new AtomicReference<>(SessionPhase.OPENING);
    /** Null until the node has opened the session. The stored stamp is left alone until then. */
    private String mark;
    /** See {@link Stamp}. */
    private String number;
    private long position;
    private List<String> carried = List.of();
    private boolean wasTakenOver;
    private int inFlight;
    /** How many moves have been booked, and how many of them the stamp includes. Only those count after the end. */
    private long bookings;
    private long keptBookings;
    private boolean isSettlingLater;
    private boolean isReleased;
    /** The server that has failed to hand an engine's save over, until it does. */
    private volatile String awaitedServer;
    /** The other server that the node is asking for the save, and that may well be about to answer. */
    private volatile String askedServer;
    /** Why the node admits nobody, with the remedy, once it has kept this session waiting for ten seconds. */
    private volatile String nodeProblem;

    InventorySession(
            SiloMeshClient client,
            Scope scope,
            SessionBuilder.Options options,
            ItemContainer inventory,
            Function<SessionContext, Saver> saverOf) {
        this.client = client;
        this.scope = scope;
        this.thread = new SessionThread(client, options.executor());
        this.context = new SessionContext(
                client, scope, options, thread, () -> !hasEnded(), this::isIdle, this::fail, this::close);
        this.guard = new ThreadGuard(context);
        this.saver = saverOf.apply(context);
        this.inventory = inventory;
        this.account = new Account(scope, inventory, this::keep);
    }

    /** Begins to describe a session with options. */
    public static SessionBuilder builder(SiloMeshClient client, Scope scope) {
        return new SessionBuilder(client, scope);
    }

    /**
     * Begins a session for an inventory that the engine has just loaded, and ends any earlier one of its scope. The
     * player can play at once, and moves are possible when it is {@linkplain #ready() ready}.
     *
     * @param stamp the one that was loaded with the items, or null if the save has none
     * @throws IllegalStateException if the game has reported no {@linkplain SiloMeshClient#autosave autosave}
     */
    public static InventorySession open(SiloMeshClient client, Scope scope, String stamp, Inventory inventory) {
        return builder(client, scope).open(stamp, inventory);
    }

    /**
     * Like {@link #open}, but takes a save as it is if it can never be reconciled, as after {@code SAVE_UNVERIFIABLE}
     * and {@code SAVE_OWNER_RETIRED}. Items that were moved after that save may be doubled or lost.
     */
    public static InventorySession accept(SiloMeshClient client, Scope scope, String stamp, Inventory inventory) {
        return builder(client, scope).accept().open(stamp, inventory);
    }

    /**
     * Completes when moves are possible. If it fails, the session has ended; open another to try again. A session whose
     * engine writes the save goes on trying for as long as the server that had it last is away; see {@link #whyNotReady}.
     *
     * <p>Log and kick when {@link #ended} fails, and not here. That future gets every failure of this one, except the
     * {@code SCOPE_CLOSED} which releases whoever still waits here after {@link #close}, as at a quick logout.
     */
    public CompletableFuture<Void> ready() {
        return ready.copy();
    }

    /** Whether moves are possible now. */
    public boolean isReady() {
        return phase.get() == SessionPhase.OPEN;
    }

    /**
     * A sentence for the player while the session is being opened. If another server has to hand the save over, the sentence
     * names it from the node's first answer on, and says that it is away once the node has tried for ten seconds. After that
     * time it also has the remedy for a node that lacks its mesh. Any thread may ask.
     */
    public Optional<String> whyNotReady() {
        String away = awaitedServer;
        String asked = askedServer;
        String problem = nodeProblem;
        if (!isOpening()) {
            return Optional.empty();
        }
        if (problem != null) {
            return Optional.of("This inventory cannot use the storages yet: " + problem + ".");
        }
        if (away != null) {
            return Optional.of("This inventory can use the storages again once server " + away + " is back.");
        }
        return Optional.of(asked == null
                ? "This inventory is still being connected to the storages."
                : "This inventory is waiting for server " + asked + ", which had it last.");
    }

    /** Whether this login took the save from a server or a game that was away. It is known once the session is ready. */
    public boolean wasTakenOver() {
        return wasTakenOver;
    }

    /** Whether a server that is away has yet to say what followed a save that was taken from it. */
    public boolean awaitsCorrections() {
        return !carried.isEmpty();
    }

    /**
     * Continues on another executor, as when the player changes worlds, with the moves in flight. It may be called on any
     * thread, and waits for a callback of this session that is running on another. Two sessions must therefore not move
     * each other from their callbacks.
     */
    public void moveTo(Executor executor) {
        thread.moveTo(Objects.requireNonNull(executor));
    }

    /**
     * Completes once the moves so far are saved, and the node knows of that. A session with a {@link SaveStore} or with
     * {@link SessionBuilder#saveAlone} saves now, and any other waits for the next {@linkplain SiloMeshClient#autosave autosave}.
     */
    public CompletableFuture<Void> save() {
        return guard.run(() -> isReady() && !account.isMoving()
                ? saver.saveSoon().thenApply(confirmed -> null)
                : CompletableFuture.failedFuture(refusal()));
    }

    /**
     * Completes after {@link #close}, which with a {@link SaveStore} includes the last save. It fails if the session ends
     * in any other way, as when its save is refused, the player logs in elsewhere or the server leaves the mesh. The stamp
     * stays valid, and a {@link StoredInventory} is then emptied after its last snapshot.
     */
    public CompletableFuture<Void> ended() {
        return ended.copy();
    }

    /** A handle that moves items between the inventory and the storage that all servers share under this id. */
    public SessionStorage storage(String id) {
        return storage(id, null);
    }

    /** The same for a storage that only the hosts of a world have. */
    public SessionStorage storage(String id, String world) {
        return new SessionStorage(this, Objects.requireNonNull(id), world, null, null);
    }

    /** A handle that runs the container transfer with this id against the inventory. */
    public SessionTransfer transfer(UUID id) {
        return new SessionTransfer(this, id.toString());
    }

    /** Items that did not fit, or with a negative amount were not there. The session tries again every second. */
    public Map<Item, Long> debts() {
        guard.check("debts()");
        return account.debts();
    }

    /**
     * Ends the session without waiting for anything. Call it before the engine's last save. Moves in flight fail, and
     * are undone at the next login; without any, a player's next server need not ask this one.
     */
    @Override
    public void close() {
        guard.check("close()");
        if (phase.get() == SessionPhase.REPLACED) {
            fail(reopenedError());
        } else {
            close(null);
        }
    }

    /**
     * Ends the session of an inventory that is gone for good, such as a chest that was broken, so that the node keeps
     * nothing for its scope. Call it in place of {@link #close}. The inventory's items are not touched again. The moves
     * in flight end first, and the next {@linkplain SiloMeshClient#autosave autosave} then has the world without the chest.
     * An {@linkplain SessionTransfer#offer offer} that has yet to extract its items moves none.
     *
     * @param drop gets the {@linkplain #debts() debts} before that save, with the results of those moves, to drop them
     * @return completes when the node has released the scope
     */
    public CompletableFuture<Void> release(Consumer<Map<Item, Long>> drop) {
        guard.check("release()");
        if (phase.get().compareTo(SessionPhase.OPEN) > 0) {
            return CompletableFuture.failedFuture(closedError());
        }
        account.freeze();
        isReleased = true;
        take(Step.RELEASE);
        thread.execute(this::noteIdle);
        CompletableFuture<Void> released = CompletableFuture.allOf(ready, idle).thenCompose(done -> {
            if (hasEnded()) {
                throw closedError();
            }
            drop.accept(account.debts());
            account.debts().forEach((item, amount) -> account.owe(item, -amount));
            keep(true);
            CompletableFuture<?> saved = saver.saveRemoval();
            end(null, () -> CompletableFuture.completedFuture(null));
            return saved.thenApply(confirmed -> null);
        });
        context.endIfFailed(released);
        return released;
    }

    /** Whether it is waiting for a {@link SaveStore} or the node, with a player who cannot play yet. */
    boolean isLoggingIn() {
        return saver.ownsSave() && isOpening();
    }

    boolean isOpening() {
        return phase.get() == SessionPhase.OPENING;
    }

    /** Asks the node about a move that may follow. The future completes on the session's thread. */
    CompletableFuture<Map<String, Object>> ask(String operation, Map<String, Object> fields) {
        fields.put("by", scope.actor());
        return thread.call(operation, fields);
    }

    Scope scope() {
        return scope;
    }

    OfferQueue offers() {
        return offers;
    }

    StallReports stalls() {
        return stalls;
    }

    boolean isReleased() {
        return isReleased;
    }

    long count(Item item) {
        return account.count(item);
    }

    GameThread thread() {
        return thread.target();
    }

    /** The future completes once a last save that only this session would write has begun. */
    CompletableFuture<?> closeFromAnyThread() {
        CompletableFuture<Void> closed = CompletableFuture.runAsync(this::close, thread);
        return saver.ownsSave() ? closed : CompletableFuture.completedFuture(null);
    }

    /** Closes the session so that {@link #ended} fails, which tells the game to kick its player. Any thread may call it. */
    void closeBecause(SiloMeshException reason) {
        thread.execute(() -> close(reason));
    }

    private void take(Step step) {
        phase.updateAndGet(before -> before.after(step));
    }

    private boolean hasEnded() {
        return phase.get() == SessionPhase.ENDED;
    }

    private boolean isIdle() {
        return hasEnded() || inFlight == 0 && keptBookings == bookings && !account.isMoving();
    }

    private void noteIdle() {
        if (inFlight == 0 || hasEnded()) {
            idle.complete(null);
        }
    }

    private void close(Throwable reason) {
        if (!hasEnded() && mark != null && inFlight == 0 && !account.isMoving() && saver.closesStamp()) {
            try {
                keep(true);
            } catch (RuntimeException | Error failure) {
                Workers.LOG.log(Level.ERROR, "the last stamp of " + scope + " was not kept", failure);
            }
        }
        end(reason, () -> saver.finish(true));
    }

    /** Ends the session and leaves the stamp as it is. */
    private void fail(Throwable reason) {
        end(reason, () -> saver.finish(false));
    }

    private void end(Throwable reason, Supplier<CompletableFuture<?>> saveLast) {
        if (hasEnded()) {
            return;
        }
        take(Step.END);
        account.freeze();
        // The last snapshot precedes all callbacks, because a game reacts to them by discarding the player.
        CompletableFuture<?> saved = CompletableFuture.completedFuture(null);
        if (mark != null) {
            saved = account.isMoving() ? saver.finishWithinMove() : saveLast.get();
            saver.ended();
        }
        if (client.custody().release(inventory, this) && reason != null && ready.isDone()) {
            // The stored save still has the items. Within a move, the inventory's own method has to return first.
            if (account.isMoving()) {
                thread.execute(saver::emptyInventory);
            } else {
                saver.emptyInventory();
            }
        }
        client.sessions().remove(scope, this);
        ready.completeExceptionally(reason == null ? closedEarlyError() : reason);
        if (reason != null) {
            ended.completeExceptionally(reason);
        }
        saved.whenCompleteAsync((done, failure) -> {
            if (failure == null) {
                ended.complete(null);
            } else {
                ended.completeExceptionally(SiloMeshException.unwrap(failure));
            }
        }, saved.isDone() ? Runnable::run : thread);
        noteIdle();
        thread.end();
    }

    /** An inventory that is owed items has proved to be full, so another kind would only enlarge its stamp. */
    long spaceFor(Item item, Map<Item, Long> beside) {
        return account.isOwedItems() && !saver.hasRoomFor(item) ? 0 : account.spaceFor(item, beside);
    }

    /** Runs the first half of a move of these items, and turns whatever it throws into a failed future. */
    <T> CompletableFuture<T> attempt(Collection<Item> items, Supplier<CompletableFuture<T>> move) {
        return guard.run(() -> attemptHere(items, move));
    }

    private <T> CompletableFuture<T> attemptHere(Collection<Item> items, Supplier<CompletableFuture<T>> move) {
        if (!isReady() || account.isMoving()) {
            return CompletableFuture.failedFuture(refusal());
        }
        if (saver.isDeparting()) {
            return CompletableFuture.failedFuture(Saver.departureError());
        }
        if (saver.holdsMoves()) {
            return saver.afterHold().thenCompose(released -> attemptHere(items, move));
        }
        if (!items.stream().allMatch(Item::isComplete)) {
            return describe(items).thenCompose(described -> attempt(items, move));
        }
        try {
            saver.admitMove();
            // A player must not store items that are owed.
            settle();
            return hasEnded() ? CompletableFuture.failedFuture(closedError()) : move.get();
        } catch (RuntimeException | Error failure) {
            return CompletableFuture.failedFuture(failure);
        }
    }

    /** An inventory that goes by the parts of an item would take an incomplete one for the plain item. */
    private CompletableFuture<Void> describe(Collection<Item> items) {
        return CompletableFuture.allOf(items.stream()
                .filter(item -> !item.isComplete())
                .map(item -> thread.call("describe", Map.of("item", item)).thenAccept(result -> {
                    item.describe(Json.object(result.get("item")));
                    if (!item.isComplete()) {
                        throw new SiloMeshException("DEFINITION_MISSING", "the node lacks the data of " + item, true, false);
                    }
                }))
                .toArray(CompletableFuture<?>[]::new));
    }

    /** Takes up to these amounts out of the inventory. The caller passes the result to {@link #send} or back. */
    Map<Item, Long> offer(Map<Item, Long> wanted) {
        Map<Item, Long> offered = new LinkedHashMap<>();
        try {
            wanted.forEach((item, most) -> Stamp.book(offered, item, account.offer(item, most)));
        } catch (RuntimeException | Error failure) {
            giveBack(offered);
            throw failure;
        }
        return offered;
    }

    void giveBack(Map<Item, Long> offered) {
        account.takeBack(offered);
        settle();
    }

    /** Sends a move, holds space for the expected items, and completes once its result is in the inventory. */
    <T> CompletableFuture<T> send(
            Map<String, Object> operation,
            Map<Item, Long> offered,
            Map<Item, Long> expected,
            Function<Map<String, Object>, Moved<T>> read) {
        if (hasEnded()) {
            return CompletableFuture.failedFuture(closedError());
        }
        operation.put("session", mark);
        operation.putIfAbsent("by", scope.actor());
        Move<T> move = new Move<>(offered, expected, read);
        account.expect(expected, 1);
        inFlight++;
        client.enqueue(Json.write(operation), thread, move);
        return move.future.copy();
    }

    private final class Move<T> implements Lane.Receiver {
        private final Map<Item, Long> offered;
        private final Map<Item, Long> expected;
        private final Function<Map<String, Object>, Moved<T>> read;
        private final CompletableFuture<T> future = new CompletableFuture<>();
        private Moved<T> moved;
        /** The number of its booking. */
        private long booking = Long.MAX_VALUE;

        Move(Map<Item, Long> offered, Map<Item, Long> expected, Function<Map<String, Object>, Moved<T>> read) {
            this.expected = expected;
            this.offered = offered;
            this.read = read;
        }

        @Override
        public void book(Map<String, Object> result, SiloMeshException failure) {
            if (!phase.get().booksMoves()) {
                return;
            }
            if (failure != null && failure.isIndeterminate()) {
                take(Step.DOUBT);
                return;
            }
            try {
                moved = failure == null ? read.apply(result) : null;
                account.takeBack(offered);
                account.expect(expected, -1);
                if (moved != null) {
                    moved.gains().forEach(InventorySession.this::gain);
                    position = Math.max(position, (Long) result.getOrDefault("position", 0L));
                }
            } catch (RuntimeException | Error unreadable) {
                take(Step.DOUBT);
                throw unreadable;
            }
            inFlight--;
            booking = ++bookings;
        }

        @Override
        public void complete(Map<String, Object> result, SiloMeshException failure) {
            try {
                if (!hasEnded()) {
                    keep();
                    settle();
                }
                if (isReady() && result.containsKey("position")) {
                    saver.moved();
                }
            } finally {
                boolean isFenced = failure != null && failure.code().matches("SCOPE_CLOSED|INSTANCE_FENCED");
                if (phase.get() == SessionPhase.IN_DOUBT || isFenced) {
                    fail(failure != null ? failure : SiloMeshException.unknownOutcome("a move has no known outcome"));
                }
                if (booking <= keptBookings && failure == null) {
                    future.complete(moved.value());
                } else {
                    future.completeExceptionally(failure != null ? failure : closedError());
                }
            }
            if (phase.get() == SessionPhase.RELEASING) {
                // The other results of this request have been booked, and complete first.
                thread.execute(InventorySession.this::noteIdle);
            }
        }
    }

    InventorySession begin() {
        if (!saver.ownsSave() && context.options().isGameThread() != null) {
            guard.check("open()");
        }
        try {
            client.custody().claim(inventory, this);
        } catch (SiloMeshException shared) {
            fail(shared);
            return this;
        }
        InventorySession earlier = client.sessions().put(scope, this);
        if (earlier != null) {
            earlier.yieldTo(this);
        }
        try {
            saver.load(this::open);
        } catch (SiloMeshException damaged) {
            fail(damaged);
        }
        return this;
    }

    /** An engine has loaded its save already, whereas a login from a store waits for this session's last one. */
    private void yieldTo(InventorySession later) {
        SiloMeshException reason = reopenedError();
        if (later.saver.ownsSave()) {
            thread.execute(() -> close(reason));
        } else if (thread().hasExecutorOf(later.thread())) {
            fail(reason);
        } else {
            // A result that is already waiting must not reach the inventory, because the later session undoes its move.
            take(Step.REPLACE);
            thread.executeFirst(() -> fail(reason));
        }
    }

    private void open(Stamp loaded, Map<String, Object> ofSaver) {
        SessionBuilder.Options options = context.options();
        if (loaded.isTorn() && !options.accepts()) {
            throw SiloMeshException.refused("SAVE_UNVERIFIABLE", scope + " was saved from within Inventory.insert"
                    + " or extract, so one stack may be doubled or lost; InventorySession.accept loads it as it is");
        }
        Map<String, Object> fields = loaded.openingOf(scope);
        fields.put("accept", options.accepts());
        fields.putAll(ofSaver);
        UnaryOperator<Map<String, Object>> fieldsAfter = pending -> {
            askedServer = serverAskedFor(loaded, pending);
            nodeProblem = (String) pending.get("problem");
            return withHeld(fields, pending, loaded);
        };
        context.poll("saves.open", fieldsAfter, Map.of(), ASK_AGAIN_MS,
                result -> opened(loaded, result), failure -> awaits(loaded, failure));
    }

    /**
     * A pending answer names no server, but only the one that has left a save open can hand it over. A shorter timeout
     * would have the node name it too, but would also cut short the waits that protect items.
     */
    private String serverAskedFor(Stamp loaded, Map<String, Object> pending) {
        // A checkpoint has no position and is never handed over, and the node asks for a count only after the handover.
        if (!pending.containsKey("pending") || pending.containsKey("count") || !loaded.isInUse() || loaded.position() == null) {
            return null;
        }
        String server = Stamp.serverOf(loaded.mark());
        return client.isConnectedTo(server) ? null : server;
    }

    /** The node takes no more from an outdated save than that holds, so it asks for a count. */
    private Map<String, Object> withHeld(Map<String, Object> fields, Map<String, Object> pending, Stamp loaded) {
        if (!pending.containsKey("count")) {
            return fields;
        }
        Map<String, Object> counted = new LinkedHashMap<>(fields);
        counted.put("held", Json.objects(pending.get("count")).stream()
                .map(each -> Json.fields("key", each.get("key"), "amount", held(Item.fromJson(each), loaded)))
                .toList());
        return counted;
    }

    /** An inventory may take an incomplete item for the plain one, and what it cannot count is left to the operator. */
    private long held(Item item, Stamp loaded) {
        try {
            return item.isComplete() ? Math.max(0, account.count(item) + loaded.account().getOrDefault(item, 0L)) : 0;
        } catch (RuntimeException failure) {
            Workers.LOG.log(Level.ERROR, "the inventory of " + scope + " cannot count " + item, failure);
            return 0;
        }
    }

    /** Nothing fences an engine's write, so taking such a save from a silent server could double items. */
    private boolean awaits(Stamp loaded, Throwable failure) {
        if (saver.ownsSave() || !SiloMeshException.hasCode(failure, "SAVE_OWNER_UNAVAILABLE")) {
            return false;
        }
        if (awaitedServer == null) {
            Workers.LOG.log(Level.WARNING, "the session of {0} keeps trying: {1}", scope, failure.getMessage());
        }
        // The correction of an outdated save may wait for another server than the one that wrote it.
        Matcher named = AWAITED_SERVER.matcher(failure.getMessage());
        awaitedServer = named.find() ? named.group(1) : Stamp.serverOf(loaded.mark());
        return true;
    }

    private void opened(Stamp loaded, Map<String, Object> result) {
        askedServer = null;
        nodeProblem = null;
        saver.opened();
        if (hasEnded()) {
            return;
        }
        loaded.account().forEach(account::owe);
        Reconciliation.sumsOf(result.get("corrections")).forEach(account::owe);
        Json.objects(result.getOrDefault("reconciliations", List.of())).forEach(saver::reconciled);
        // A save that was reconciled without its player has its corrections as debts, and a checkpoint has no reconciliation.
        Map<Item, Long> untold = result.containsKey("reconciliations") || loaded.mark() == null
                ? new LinkedHashMap<>()
                : new LinkedHashMap<>(Reconciliation.sumsOf(result.get("corrections")));
        loaded.untold().forEach((item, amount) -> Stamp.book(untold, item, amount));
        if (!untold.isEmpty()) {
            saver.report(new Reconciliation(Stamp.serverOf(loaded.mark()), Reconciliation.Outcome.RECONCILED, Map.of(), untold));
        }
        mark = (String) result.get("mark");
        number = (String) result.get("number");
        position = (Long) result.get("position");
        carried = Json.strings(result.getOrDefault("carried", List.of()));
        wasTakenOver = result.containsKey("takenOver") || saver.hasOustedGame();
        keep();
        boolean isReady = Boolean.TRUE.equals(result.get("ready"));
        // A player who has waited has played since the load, so a save of that player alone would tear the autosave.
        CompletableFuture<?> saved = settleAnd(isReady || awaitedServer != null ? saver::saveSoon : saver::save);
        awaitedServer = null;
        if (result.containsKey("outdated")) {
            saver.report(new Reconciliation(null, Reconciliation.Outcome.OUTDATED, Map.of(), Map.of()));
        }
        carried.forEach(each -> reconcile(each, false));
        if (isReady) {
            becomeReady();
        } else {
            context.endIfFailed(saved.thenRun(this::becomeReady));
        }
    }

    private void becomeReady() {
        take(Step.SAVED);
        ready.complete(null);
    }

    /** The corrections enter the stamp as the mark leaves it, so that every save has exactly one of the two. */
    private void reconcile(String carriedMark, boolean refusesOutdated) {
        Map<String, Object> fields =
                Json.fields("session", mark, "mark", carriedMark, "refuseOutdated", refusesOutdated ? true : null);
        context.poll("saves.reconcile", fields, RECONCILE_EVERY_MS, result -> {
            Map<String, Object> reconciliation = Json.object(result.get("reconciliation"));
            if (reconciliation.containsKey("outdated") && !context.options().accepts() && !refusesOutdated) {
                // The answer is the same if a later session has claimed this save and settled the mark. A save shows that.
                context.endIfFailed(saver.save().thenRun(() -> reconcile(carriedMark, true)));
                return;
            }
            Reconciliation.sumsOf(reconciliation.get("corrections")).forEach(this::gain);
            carried = carried.stream().filter(other -> !other.equals(carriedMark)).toList();
            keep();
            saver.reconciled(reconciliation);
            settleAnd(saver::saveSoon);
        });
    }

    private void gain(Item item, long amount) {
        account.owe(item, amount);
        saver.gained(item, amount);
    }

    /** A listener of the inventory may end the session and discard the player, whose remains must not be saved. */
    private CompletableFuture<?> settleAnd(Supplier<CompletableFuture<?>> save) {
        settle();
        return hasEnded() ? CompletableFuture.failedFuture(closedError()) : save.get();
    }

    private void keep() {
        keep(false);
    }

    /** A stamp that was not kept leaves the previous one, which is right only while nothing more happens. */
    private void keep(boolean isClosed) {
        try {
            saver.keep(new Stamp(mark, position, isClosed, account.isChanging(), account.forStamp(), carried, number));
            keptBookings = bookings;
        } catch (RuntimeException | Error failure) {
            fail(failure);
            throw failure;
        }
    }

    private void settle() {
        if (hasEnded() || account.isMoving()) {
            return;
        }
        account.settle();
        if (!isSettlingLater && !account.debts().isEmpty()) {
            isSettlingLater = true;
            describe(account.debts().keySet()).whenComplete((done, failure) -> context.later(SETTLE_EVERY_MS, () -> {
                isSettlingLater = false;
                settle();
            }));
        }
    }

    private SiloMeshException refusal() {
        return switch (phase.get()) {
            case OPENING -> new SiloMeshException("CONFLICT", whyNotReady().orElse("the session is not ready"), true, false);
            case OPEN -> SiloMeshException.refused("CONFLICT", "an inventory must not move items itself");
            default -> closedError();
        };
    }

    private SiloMeshException reopenedError() {
        return SiloMeshException.refused("SCOPE_CLOSED", scope + " has been opened again");
    }

    private SiloMeshException closedEarlyError() {
        return SiloMeshException.refused("SCOPE_CLOSED", "the game has closed the session of " + scope + " before it was ready,"
                + " as at a quick logout. That is no fault; handle the failures of ended(), which leave this case out");
    }

    private SiloMeshException closedError() {
        String message = "the session of " + scope + " has ended; its moves in flight are undone at the next login";
        return SiloMeshException.refused("SCOPE_CLOSED", message);
    }
}
