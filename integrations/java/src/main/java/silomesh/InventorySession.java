package silomesh;

import java.lang.System.Logger.Level;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Objects;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Supplier;

/**
 * A player or a chest that is loaded on this server. It moves items between an {@link Inventory} and storages, and
 * keeps a short text, the stamp, beside the items. The stamp is right at every tick and includes the moves in flight,
 * so the engine may save whenever it likes, with or without a node. Wherever that save is loaded, the moves that it
 * lacks are undone.
 *
 * <pre>{@code
 * InventorySession session = InventorySession.open(mesh, Scope.player(id), storedStamp, inventory);
 * session.storage("vault").insert(Item.of("diamond"), 64); // once session.isReady()
 * session.close(); // at logout, before the engine's last save
 * }</pre>
 *
 * <p>Use a session only on the game's thread.
 */
public final class InventorySession implements AutoCloseable {
    private static final long ASK_AGAIN_MS = 20;
    private static final long SETTLE_EVERY_MS = 1_000;
    /** The node keeps every move since the last confirmed save, so one is due after so many moves, or so long. */
    private static final int MOVES_BETWEEN_SAVES = 4_096;
    private static final long NANOS_BETWEEN_SAVES = TimeUnit.MINUTES.toNanos(5);

    /**
     * What a move has done.
     *
     * @param gains what the storages gave, or took if negative
     * @param value the result for the caller
     */
    record Moved<T>(Map<Item, Long> gains, T value) {}

    private final SiloMeshClient client;
    private final Scope scope;
    private final Inventory inventory;
    private final Account account;
    private final CompletableFuture<Void> ready = new CompletableFuture<>();
    private final CompletableFuture<Void> ended = new CompletableFuture<>();

    /** Null until the node has opened the session. The stored stamp is left alone until then. */
    private String mark;
    private long position;
    /** Set by {@link #release}, and completes when no move is in flight. */
    private CompletableFuture<Void> idle;
    private boolean isClosed;
    private boolean hasEnded;
    private boolean isInDoubt;
    private int inFlight;
    /** How many moves have been booked, and how many of them the stamp includes. Only those count after the end. */
    private long bookings;
    private long keptBookings;
    private boolean isSettlingLater;
    private boolean isSaving;
    private int unsavedMoves;
    private long savedAtNanos = System.nanoTime();

    private InventorySession(SiloMeshClient client, Scope scope, Inventory inventory) {
        this.client = client;
        this.scope = Objects.requireNonNull(scope);
        this.inventory = Objects.requireNonNull(inventory);
        this.account = new Account(scope, inventory, this::keep);
    }

    /**
     * Begins a session for an inventory that the engine has just loaded, and ends any earlier one of its scope. The
     * player can play at once, and moves are possible when it is {@linkplain #ready() ready}.
     *
     * @param stamp the one that was loaded with the items, or null if the save has none
     */
    public static InventorySession open(SiloMeshClient client, Scope scope, String stamp, Inventory inventory) {
        return new InventorySession(client, scope, inventory).begin(stamp, false);
    }

    /**
     * Like {@link #open}, but takes a save as it is if it can never be reconciled, as after {@code SAVE_UNVERIFIABLE}
     * and {@code SAVE_OWNER_RETIRED}. Items that were moved after that save may be doubled or lost.
     */
    public static InventorySession accept(SiloMeshClient client, Scope scope, String stamp, Inventory inventory) {
        return new InventorySession(client, scope, inventory).begin(stamp, true);
    }

    /** Completes when moves are possible. If it fails, the session has ended; open another to try again. */
    public CompletableFuture<Void> ready() {
        return ready.copy();
    }

    /** Whether moves are possible now. */
    public boolean isReady() {
        return ready.isDone() && !hasEnded && idle == null;
    }

    /** Completes after {@link #close}, and fails if the session ends in any other way. The stamp stays valid. */
    public CompletableFuture<Void> ended() {
        return ended.copy();
    }

    /** A handle that moves items between the inventory and the storage that all servers share under this id. */
    public SessionStorage storage(String id) {
        return storage(id, null);
    }

    /** The same for a storage that only the hosts of a world have. */
    public SessionStorage storage(String id, String world) {
        return new SessionStorage(this, Objects.requireNonNull(id), world, null);
    }

    /** A handle that runs the container transfer with this id against the inventory. */
    public SessionTransfer transfer(UUID id) {
        return new SessionTransfer(this, id.toString());
    }

    /** Items that did not fit, or with a negative amount were not there. The session tries again every second. */
    public Map<Item, Long> debts() {
        return account.debts();
    }

    /**
     * Ends the session without waiting for anything. Call it before the engine's last save. Moves in flight fail, and
     * are undone at the next login; without any, a player's next server need not ask this one.
     */
    @Override
    public void close() {
        if (hasEnded) {
            return;
        }
        // A chest returns to this server, and could not move again until a save had replaced a closed stamp.
        if (mark != null && inFlight == 0 && !account.isMoving() && scope.kind().equals("player")) {
            isClosed = true;
            try {
                keep();
                save();
            } catch (RuntimeException | Error failure) {
                Workers.LOG.log(Level.ERROR, "the last stamp of " + scope + " was not kept", failure);
            }
        } else if (unsavedMoves > 0 && keptBookings == bookings && !account.isMoving() && client.isConnected()) {
            // The node would keep these moves until the chunk is loaded again, and it has room for only so many.
            save();
        }
        end(null);
    }

    /**
     * Ends the session of an inventory that is gone for good, such as a chest that was broken, so that the node keeps
     * nothing for its scope. Call it in place of {@link #close}. The inventory's items are not touched again. The moves
     * in flight end first, and then {@link Inventory#save} has to complete once the world without the chest is on disk.
     *
     * @param drop gets the {@linkplain #debts() debts} before that save, with the results of those moves, to drop them
     * @return completes when the node has released the scope
     */
    public CompletableFuture<Void> release(Consumer<Map<Item, Long>> drop) {
        if (hasEnded || idle != null) {
            return CompletableFuture.failedFuture(closedError());
        }
        account.freeze();
        idle = new CompletableFuture<>();
        client.game().execute(this::noteIdle);
        CompletableFuture<Void> released = CompletableFuture.allOf(ready, idle).thenCompose(done -> {
            if (hasEnded) {
                throw closedError();
            }
            drop.accept(debts());
            debts().forEach((item, amount) -> account.owe(item, -amount));
            isClosed = true;
            keep();
            CompletableFuture<?> saved = save();
            end(null);
            return saved.thenApply(confirmed -> null);
        });
        endIfFailed(released);
        return released;
    }

    private void noteIdle() {
        if (idle != null && (inFlight == 0 || hasEnded)) {
            idle.complete(null);
        }
    }

    /** Ends the session and leaves the stamp as it is. */
    void end(Throwable reason) {
        if (hasEnded) {
            return;
        }
        hasEnded = true;
        account.freeze();
        client.sessions().remove(scope, this);
        ready.completeExceptionally(reason == null ? closedError() : reason);
        if (reason == null) {
            ended.complete(null);
        } else {
            ended.completeExceptionally(reason);
        }
        noteIdle();
    }

    long spaceFor(Item item, Map<Item, Long> beside) {
        return account.spaceFor(item, beside);
    }

    /** Runs the first half of a move, and turns whatever it throws into a failed future. */
    <T> CompletableFuture<T> attempt(Supplier<CompletableFuture<T>> move) {
        if (!isReady() || account.isMoving()) {
            String message = ready.isDone() ? "an inventory must not move items itself" : "the session is not ready";
            boolean isOver = hasEnded || idle != null;
            return CompletableFuture.failedFuture(
                    isOver ? closedError() : new SiloMeshException("CONFLICT", message, !ready.isDone(), false));
        }
        try {
            // A player must not store items that are owed.
            settle();
            return hasEnded ? CompletableFuture.failedFuture(closedError()) : move.get();
        } catch (RuntimeException | Error failure) {
            return CompletableFuture.failedFuture(failure);
        }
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
        if (hasEnded) {
            return CompletableFuture.failedFuture(closedError());
        }
        operation.put("session", mark);
        operation.putIfAbsent("by", scope.actor());
        Move<T> move = new Move<>(offered, expected, read);
        account.expect(expected, 1);
        inFlight++;
        client.enqueue(Json.write(operation), move);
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
            if (hasEnded || isInDoubt) {
                return;
            }
            // The flag stays set if the outcome is unknown or unreadable. A later position would include this move.
            isInDoubt = true;
            if (failure != null && failure.isIndeterminate()) {
                return;
            }
            moved = failure == null ? read.apply(result) : null;
            account.takeBack(offered);
            account.expect(expected, -1);
            if (moved != null) {
                moved.gains().forEach(account::owe);
                position = Math.max(position, (Long) result.getOrDefault("position", 0L));
            }
            inFlight--;
            unsavedMoves++;
            booking = ++bookings;
            isInDoubt = false;
        }

        @Override
        public void complete(Map<String, Object> result, SiloMeshException failure) {
            try {
                if (!hasEnded) {
                    keep();
                    settle();
                }
            } finally {
                if (isInDoubt || failure != null && failure.code().matches("SCOPE_CLOSED|INSTANCE_FENCED")) {
                    end(failure != null ? failure : SiloMeshException.unknownOutcome("a move has no known outcome"));
                }
                if (booking <= keptBookings && failure == null) {
                    future.complete(moved.value());
                } else {
                    future.completeExceptionally(failure != null ? failure : closedError());
                }
            }
            if (idle != null) {
                // The other results of this request have been booked, and complete first.
                client.game().execute(InventorySession.this::noteIdle);
            }
            boolean isOld = System.nanoTime() - savedAtNanos > NANOS_BETWEEN_SAVES;
            if ((isOld || unsavedMoves >= MOVES_BETWEEN_SAVES) && !isSaving && !hasEnded) {
                save();
            }
        }
    }

    private InventorySession begin(String stamp, boolean accepts) {
        InventorySession earlier = client.sessions().put(scope, this);
        if (earlier != null) {
            earlier.end(SiloMeshException.refused("SCOPE_CLOSED", scope + " has been opened again"));
        }
        try {
            Stamp loaded = Stamp.parse(stamp);
            if (loaded.isTorn() && !accepts) {
                throw SiloMeshException.refused("SAVE_UNVERIFIABLE", scope + " was saved from within Inventory.insert"
                        + " or extract, so one stack may be doubled or lost; InventorySession.accept loads it as it is");
            }
            ask(loaded, accepts);
        } catch (SiloMeshException damaged) {
            end(damaged);
        }
        return this;
    }

    private void ask(Stamp loaded, boolean accepts) {
        if (hasEnded) {
            return;
        }
        Map<String, Object> fields = Json.fields(
                "scope", scope,
                "mark", loaded.mark(),
                "position", loaded.position(),
                "closed", loaded.isClosed(),
                "accept", accepts);
        endIfFailed(client.call("saves.open", fields).thenAccept(result -> {
            if (result.containsKey("pending")) {
                client.game().executeAfter(ASK_AGAIN_MS, () -> ask(loaded, accepts));
            } else if (!hasEnded) {
                opened(loaded, result);
            }
        }));
        client.flush();
    }

    private void opened(Stamp loaded, Map<String, Object> result) {
        loaded.account().forEach(account::owe);
        for (Map<String, Object> correction : Json.objects(result.get("corrections"))) {
            account.owe(Item.fromJson(correction.get("item")), Json.exactQuantity(correction, "amount"));
        }
        mark = (String) result.get("mark");
        position = (Long) result.get("position");
        keep();
        settle();
        CompletableFuture<?> saved = save();
        if (Boolean.TRUE.equals(result.get("ready"))) {
            ready.complete(null);
        } else {
            endIfFailed(saved.thenRun(() -> ready.complete(null)));
        }
    }

    private void endIfFailed(CompletableFuture<?> step) {
        step.whenComplete((done, failure) -> {
            if (failure != null) {
                end(SiloMeshException.unwrap(failure));
            }
        });
    }

    /** Has the game save, and then tells the node that the moves so far need never be undone. */
    private CompletableFuture<?> save() {
        Map<String, Object> saved = Json.fields("session", mark, "position", position, "closed", isClosed);
        isSaving = true;
        unsavedMoves = 0;
        savedAtNanos = System.nanoTime();
        return CompletableFuture.completedFuture(inventory)
                .thenCompose(each -> each.save().thenApply(done -> saved))
                .whenCompleteAsync((done, failure) -> {
                    isSaving = false;
                    if (failure != null) {
                        Workers.LOG.log(Level.WARNING, "the save of " + scope + " has failed", failure);
                    }
                }, client.game())
                .thenCompose(fields -> client.call("saves.confirm", fields));
    }

    /** A stamp that was not kept leaves the previous one, which is right only while nothing more happens. */
    private void keep() {
        try {
            inventory.keep(new Stamp(mark, position, isClosed, account.isChanging(), account.forStamp()).text());
            keptBookings = bookings;
        } catch (RuntimeException | Error failure) {
            end(failure);
            throw failure;
        }
    }

    private void settle() {
        if (hasEnded || account.isMoving()) {
            return;
        }
        account.settle();
        if (!isSettlingLater && !account.debts().isEmpty()) {
            isSettlingLater = true;
            client.game().executeAfter(SETTLE_EVERY_MS, () -> {
                isSettlingLater = false;
                settle();
            });
        }
    }

    private SiloMeshException closedError() {
        String message = "the session of " + scope + " has ended; its moves in flight are undone at the next login";
        return SiloMeshException.refused("SCOPE_CLOSED", message);
    }
}
