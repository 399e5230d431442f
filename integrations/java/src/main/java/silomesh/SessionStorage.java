package silomesh;

import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import java.util.stream.Stream;
import silomesh.InventorySession.Moved;

/**
 * A storage as one {@link InventorySession} sees it. Each call moves both sides, and its future completes once the
 * inventory has changed. An instance is immutable and may be kept.
 */
public final class SessionStorage {
    private final InventorySession session;
    private final String id;
    private final String world;
    private final String by;
    private final String machine;

    SessionStorage(InventorySession session, String id, String world, String by, String machine) {
        this.session = session;
        this.id = id;
        this.world = world;
        this.by = by;
        this.machine = machine;
    }

    /** This handle with moves that the ledger attributes to an actor, rather than to the session's scope. */
    public SessionStorage by(String actor) {
        return new SessionStorage(session, id, world, actor, machine);
    }

    /** This handle with takes that are those of a machine of this session, as in {@link Storage#machine}. */
    public SessionStorage machine(String name) {
        return new SessionStorage(session, id, world, by, Objects.requireNonNull(name));
    }

    /**
     * Moves what the inventory has and the storage admits, up to a limit, and returns how many. The items leave the
     * inventory at once, so that the player cannot use them twice, and what does not fit returns.
     */
    public CompletableFuture<Long> insert(Item item, long most) {
        return session.attempt(List.of(item), () -> {
            Map<Item, Long> offered = session.offer(Map.of(item, requireLimit(most)));
            if (offered.isEmpty()) {
                return CompletableFuture.completedFuture(0L);
            }
            return session.send(operation("insert", item, offered.get(item)), offered, Map.of(), result -> {
                long moved = Json.quantity(result, "amount");
                return new Moved<>(Map.of(item, -moved), moved);
            });
        });
    }

    /**
     * Moves what the storage has and the inventory admits, up to a limit, and returns how many. It waits up to a second
     * for rights from other servers, and holds its space meanwhile.
     */
    public CompletableFuture<Long> take(Item item, long most) {
        return take(item, most, Taken::amount);
    }

    /** Like {@link #take}, and says why if it moves fewer. */
    public CompletableFuture<Taken> takeWithReason(Item item, long most) {
        return take(item, most, Function.identity());
    }

    /**
     * Inserts some items and takes others, all in full or none. It fails with {@code TRADE_REFUSED} if either side
     * lacks the items or the space.
     */
    public CompletableFuture<Void> trade(Map<Item, Long> inserts, Map<Item, Long> takes) {
        return trade(inserts, takes, id);
    }

    /** The same, but the inserted items go into another storage of the same world, such as a till or a seller's mailbox. */
    public CompletableFuture<Void> trade(Map<Item, Long> inserts, Map<Item, Long> takes, String insertInto) {
        // The move may begin later, when the caller has reused its maps.
        return tradeCopies(new LinkedHashMap<>(inserts), new LinkedHashMap<>(takes), insertInto.equals(id) ? null : insertInto);
    }

    private CompletableFuture<Void> tradeCopies(Map<Item, Long> inserts, Map<Item, Long> takes, String otherStorage) {
        List<Item> items = Stream.concat(inserts.keySet().stream(), takes.keySet().stream()).toList();
        return session.attempt(items, () -> {
            Map<Item, Long> gains = new LinkedHashMap<>();
            List<Map<String, Object>> steps = new ArrayList<>();
            inserts.forEach((item, amount) -> {
                steps.add(Json.fields("item", item, "insert", Long.toString(requireLimit(amount)), "storage", otherStorage));
                Stamp.book(gains, item, -amount);
            });
            takes.forEach((item, amount) -> {
                steps.add(Json.fields("item", item, "take", Long.toString(requireLimit(amount))));
                Stamp.book(gains, item, amount);
            });
            Map<Item, Long> offered = session.offer(inserts);
            Map<Item, Long> expected = new LinkedHashMap<>();
            try {
                inserts.forEach((item, amount) -> require(offered.getOrDefault(item, 0L) >= amount, "lacks", item));
                takes.forEach((item, amount) -> {
                    require(session.spaceFor(item, expected) >= amount, "has no space for", item);
                    Stamp.book(expected, item, amount);
                });
            } catch (RuntimeException | Error refusal) {
                session.giveBack(offered);
                throw refusal;
            }
            Map<String, Object> operation = operation("trade");
            operation.put("steps", steps);
            return session.send(operation, offered, expected, result -> new Moved<Void>(gains, null));
        });
    }

    static long requireLimit(long most) {
        if (most < 0) {
            throw SiloMeshException.refused("INVALID_ARGUMENT", "an amount of 0 or more expected, not " + most);
        }
        return most;
    }

    private <T> CompletableFuture<T> take(Item item, long most, Function<Taken, T> answer) {
        return session.attempt(List.of(item), () -> {
            long amount = Math.min(requireLimit(most), session.spaceFor(item, Map.of()));
            Optional<Shortfall> ofInventory = amount < most ? Optional.of(Shortfall.NO_SPACE) : Optional.empty();
            if (amount == 0) {
                return CompletableFuture.completedFuture(answer.apply(new Taken(0, ofInventory)));
            }
            Map<String, Object> operation = operation("take", item, amount);
            if (machine != null) {
                operation.put("machine", machine);
            }
            return session.send(operation, Map.of(), Map.of(item, amount), result -> {
                Taken given = Taken.fromJson(result);
                Taken taken = given.amount() < amount ? given : new Taken(amount, ofInventory);
                return new Moved<>(Map.of(item, taken.amount()), answer.apply(taken));
            });
        });
    }

    private Map<String, Object> operation(String name, Item item, long amount) {
        Map<String, Object> operation = operation(name);
        operation.putAll(Map.of("item", item, "amount", Long.toString(amount)));
        return operation;
    }

    private Map<String, Object> operation(String name) {
        Long timeoutMs = name.equals("insert") ? null : Storage.BORROWING_MS;
        return Json.fields("op", name, "storage", id, "world", world, "by", by, "timeoutMs", timeoutMs);
    }

    private static void require(boolean holds, String problem, Item item) {
        if (!holds) {
            String message = "nothing was traded: the inventory " + problem + " " + item;
            throw new SiloMeshException("TRADE_REFUSED", message, true, false);
        }
    }
}
