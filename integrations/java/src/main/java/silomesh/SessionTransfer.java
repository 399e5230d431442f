package silomesh;

import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import silomesh.InventorySession.Moved;

/**
 * A container transfer whose container is the inventory of an {@link InventorySession}. The node applies its filter,
 * rate and stock levels. Call it about once a second while the chunk is loaded, once the last call has ended.
 */
public final class SessionTransfer {
    private final InventorySession session;
    private final String id;

    SessionTransfer(InventorySession session, String id) {
        this.session = session;
        this.id = id;
    }

    /** Offers the container's contents to an input, and returns how many items moved. The others return. */
    public CompletableFuture<Long> offer(Map<Item, Long> contents) {
        // The move may begin later, when the caller has reused its map.
        Map<Item, Long> held = new LinkedHashMap<>(contents);
        return session.attempt(held.keySet(), () -> {
            held.values().forEach(SessionStorage::requireLimit);
            Map<Item, Long> offered = session.offer(held);
            if (offered.isEmpty()) {
                return CompletableFuture.completedFuture(0L);
            }
            Map<String, Object> operation =
                    Json.fields("op", "containerTransfers.offer", "id", id, "stacks", stacksOf(offered));
            return session.send(operation, offered, Map.of(), result -> {
                Map<Item, Long> gains = new LinkedHashMap<>();
                List<?> amounts = (List<?>) result.get("amounts");
                offered.keySet().forEach(item -> gains.put(item, -Long.parseLong((String) amounts.get(gains.size()))));
                return new Moved<>(gains, -gains.values().stream().mapToLong(Long::longValue).sum());
            });
        });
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
                return CompletableFuture.completedFuture(0L);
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

    private static List<Map<String, Object>> stacksOf(Map<Item, Long> amounts) {
        return amounts.entrySet().stream()
                .filter(entry -> entry.getValue() > 0)
                .map(entry -> Json.fields("item", entry.getKey(), "amount", entry.getValue().toString()))
                .toList();
    }
}
