package silomesh;

import java.lang.System.Logger.Level;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;
import silomesh.InventorySession.Moved;

/**
 * A container transfer whose container is the inventory of an {@link InventorySession}. The node applies its filter,
 * rate and stock levels. Call it about once a second while the chunk is loaded, once the last call has ended. Go on
 * while the container is empty or full, since the dashboard learns the transfer's state from these calls.
 */
public final class SessionTransfer {
    private final InventorySession session;
    private final String id;

    SessionTransfer(InventorySession session, String id) {
        this.session = session;
        this.id = id;
    }

    /**
     * Offers the container's contents to an input, and returns how many items moved. It first asks the node what the transfer
     * would take, and extracts only that. Items return only if the storage fills up or the transfer changes or pauses between
     * the two requests. Offers to one transfer take turns. One that has extracted
     * nothing by the time of {@link InventorySession#release} returns 0, logs a warning, and leaves its items in the
     * container.
     *
     * <p>Whatever data an item lacks is lost on those that move. An offer that finds 64 waiting returns 0.
     */
    public CompletableFuture<Long> offer(Map<Item, Long> contents) {
        // The move may begin later, when the caller has reused its map.
        Map<Item, Long> held = new LinkedHashMap<>(contents);
        return session.attempt(held.keySet(), () -> session.offers().add(id, () -> proceed(held, () -> preview(held))));
    }

    /** The game may have dropped the contents of a released container, so extracting them could double them. */
    private CompletableFuture<Long> proceed(Map<Item, Long> moving, Supplier<CompletableFuture<Long>> step) {
        if (!session.isReleased()) {
            return session.attempt(List.of(), step);
        }
        if (moving.values().stream().anyMatch(amount -> amount > 0)) {
            Workers.LOG.log(Level.WARNING, "release() of " + session.scope() + " has overtaken an offer to the transfer " + id
                    + ", so " + moving + " stayed in the container. That is right if the game has dropped its contents."
                    + " If they have to move, call release() only once the future of offer() has completed");
        }
        return CompletableFuture.completedFuture(0L);
    }

    private CompletableFuture<Long> preview(Map<Item, Long> held) {
        held.replaceAll((item, amount) -> Math.min(SessionStorage.requireLimit(amount), session.count(item)));
        held.values().removeIf(amount -> amount <= 0);
        if (held.isEmpty()) {
            return stalled("containerTransfers.preview", Json.fields("id", id, "stacks", List.of()));
        }
        return session.ask("containerTransfers.preview", Json.fields("id", id, "stacks", stacksOf(held)))
                .thenApply(result -> amountsOf(held, result))
                .thenCompose(wanted -> proceed(wanted, () -> send(wanted, held)));
    }

    private CompletableFuture<Long> send(Map<Item, Long> wanted, Map<Item, Long> held) {
        // The container may have changed since the question.
        Map<Item, Long> remaining = new LinkedHashMap<>();
        held.forEach((item, amount) -> remaining.put(item, Math.min(amount, session.count(item)) - wanted.get(item)));
        Map<Item, Long> offered = session.offer(wanted);
        if (offered.isEmpty()) {
            return CompletableFuture.completedFuture(0L);
        }
        List<Map<String, Object>> rest = stacksOf(remaining);
        Map<String, Object> operation = Json.fields(
                "op", "containerTransfers.offer",
                "id", id,
                "stacks", stacksOf(offered),
                "remaining", rest.isEmpty() ? null : rest);
        return session.send(operation, offered, Map.of(), result -> {
            Map<Item, Long> gains = amountsOf(offered, result);
            gains.replaceAll((item, amount) -> -amount);
            return new Moved<>(gains, -gains.values().stream().mapToLong(Long::longValue).sum());
        });
    }

    /** The node answers with one amount for each stack, in their order. */
    private static Map<Item, Long> amountsOf(Map<Item, Long> stacks, Map<String, Object> result) {
        List<String> amounts = Json.strings(result.get("amounts"));
        Map<Item, Long> byItem = new LinkedHashMap<>();
        stacks.keySet().forEach(item -> byItem.put(item, Long.parseLong(amounts.get(byItem.size()))));
        return byItem;
    }

    /**
     * Has an output deliver one kind, and returns how many items moved.
     *
     * @param contents what the container holds
     * @param freeSpace how many of any kind fit, or 0 if only the kinds in the container do
     */
    public CompletableFuture<Long> fetch(Map<Item, Long> contents, long freeSpace) {
        Map<Item, Long> held = new LinkedHashMap<>(contents);
        return session.attempt(held.keySet(), () -> {
            Map<Item, Long> space = new LinkedHashMap<>();
            held.keySet().forEach(item -> Stamp.book(space, item, session.spaceFor(item, Map.of())));
            boolean isAnyKind = SessionStorage.requireLimit(freeSpace) > 0;
            long most = isAnyKind ? freeSpace : space.values().stream().reduce(0L, Math::max);
            // An earlier delivery that did not fit must not be followed by more.
            if (most == 0 || session.debts().values().stream().anyMatch(amount -> amount > 0)) {
                // No kind is listed as fitting, so nothing can move.
                return stalled("containerTransfers.fetch",
                        Json.fields("id", id, "amount", "1", "items", List.of(), "contents", stacksOf(held)));
            }
            Map<String, Object> operation = Json.fields(
                    "op", "containerTransfers.fetch",
                    "id", id,
                    "amount", Long.toString(most),
                    "items", isAnyKind ? null : stacksOf(space),
                    "contents", stacksOf(held));
            return session.send(operation, Map.of(), Map.of(), result -> {
                long moved = Json.quantity(result, "amount");
                return new Moved<>(moved == 0 ? Map.of() : Map.of(Item.fromJson(result.get("item")), moved), moved);
            });
        });
    }

    /** Moves nothing, and lets the node see why by a request that cannot move anything either. */
    private CompletableFuture<Long> stalled(String operation, Map<String, Object> fields) {
        session.stalls().add(id, () -> session.ask(operation, fields));
        return CompletableFuture.completedFuture(0L);
    }

    private static List<Map<String, Object>> stacksOf(Map<Item, Long> amounts) {
        return amounts.entrySet().stream()
                .filter(entry -> entry.getValue() > 0)
                .map(entry -> Json.fields("item", entry.getKey(), "amount", entry.getValue().toString()))
                .toList();
    }
}
