package silomesh;

import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;

/**
 * A named collection of items that the servers share. An instance is immutable and may be kept. Calls take effect in
 * the order in which they were made, and a write is durable when its future completes. A write changes only the
 * storage; {@link InventorySession#storage} moves the game's side too.
 */
public final class Storage {
    /**
     * A take that waits for rights delays the calls behind it, so it gives up sooner than the node would by default.
     */
    static final long BORROWING_MS = 1_000;
    private static final String BORROWING = "\"timeoutMs\":" + BORROWING_MS + ",";
    private static final int LARGEST_PAGE = 256;

    /**
     * One kind on a page.
     *
     * @param item the kind
     * @param quantity how many there are
     * @param available how many this server can take without borrowing rights
     */
    public record Entry(Item item, long quantity, long available) {}

    /**
     * A page of a storage.
     *
     * @param entries the kinds on this page
     * @param total how many kinds match on all pages
     * @param next the cursor of the following page, or null on the last
     */
    public record Page(List<Entry> entries, long total, String next) {
        /** Whether the node is still loading, so that the page may lack items or show some that are gone. */
        public boolean isIncomplete() {
            return entries instanceof ListWhileLoading;
        }
    }

    /**
     * What a storage holds.
     *
     * @param items the number of items of all kinds
     * @param kinds the number of kinds
     * @param freeItems how many more items fit, or {@link Long#MAX_VALUE} without a limit
     */
    public record Totals(long items, long kinds, long freeItems) {}

    /**
     * One step of a batch.
     *
     * @param item the kind
     * @param amount how many to deposit, or to withdraw if it is negative
     */
    public record Change(Item item, long amount) {}

    /**
     * A move in the ledger of a server.
     *
     * @param time when it was made, by the clock of that server
     * @param serverId the server
     * @param by the actor, or null if the move named none
     * @param item the kind
     * @param amount how many came in, or went out if it is negative
     * @param isReversal whether it takes back an earlier move of that actor, after a crash or a compensation
     */
    public record Move(Instant time, String serverId, String by, Item item, long amount, boolean isReversal) {}

    /**
     * A page of a storage's history.
     *
     * @param moves the moves, oldest first
     * @param isComplete false if a server did not answer, keeps no ledger, or has a gap in it
     * @param next the cursor of the older moves, or null if there are none
     */
    public record History(List<Move> moves, boolean isComplete, String next) {}

    private final SiloMeshClient client;
    private final String id;
    private final String world;
    private final String by;
    private final String machine;
    /** The fields that all writes share, already encoded and followed by the closing brace. */
    private final String attribution;

    Storage(SiloMeshClient client, String id, String world, String by, String machine) {
        this.client = client;
        this.id = id;
        this.world = world;
        this.by = by;
        this.machine = machine;
        this.attribution =
                Json.write(Json.fields("storage", id, "world", world, "by", by)).substring(1);
    }

    /** This storage with writes that name an actor, for the ledger and for corrections. */
    public Storage by(String actor) {
        return new Storage(client, id, world, actor, machine);
    }

    /**
     * This storage with takes and withdrawals that are those of a machine. The node gives each machine an
     * even share of a scarce item, after all players. Each machine needs a name of its own, which it keeps from call to call.
     */
    public Storage machine(String name) {
        return new Storage(client, id, world, by, Objects.requireNonNull(name));
    }

    /** Adds items whatever the capacity, and returns their number. */
    public CompletableFuture<Long> deposit(Item item, long amount) {
        return move("deposit", "", item, amount);
    }

    /** Adds as many items as fit, and returns how many that was. The game keeps the rest. */
    public CompletableFuture<Long> insert(Item item, long most) {
        return move("insert", "", item, most);
    }

    /**
     * Takes what there is up to a limit, and returns how many. It waits up to a second for rights from other servers.
     */
    public CompletableFuture<Long> take(Item item, long most) {
        return move("take", asMachine(BORROWING), item, most);
    }

    /** Like {@link #take}, and says why if it takes fewer. */
    public CompletableFuture<Taken> takeWithReason(Item item, long most) {
        return move("take", asMachine(BORROWING), item, most, Taken::fromJson);
    }

    /** Takes the whole amount if this server holds the rights. Otherwise it returns 0, and the node fetches them. */
    public CompletableFuture<Long> tryWithdraw(Item item, long amount) {
        return move("tryWithdraw", asMachine(""), item, amount);
    }

    /** Applies up to 256 changes atomically, or fails with {@code INSUFFICIENT_RIGHTS}. */
    public CompletableFuture<Void> batch(List<Change> changes) {
        List<Map<String, Object>> writes = changes.stream()
                .map(change -> Json.fields(
                        "item", change.item(),
                        change.amount() < 0 ? "withdraw" : "deposit", Long.toString(Math.abs(change.amount()))))
                .toList();
        String fields = BORROWING + "\"writes\":" + Json.write(writes);
        return client.enqueue("{\"op\":\"batch\"," + fields + "," + attribution, result -> null);
    }

    /** Starts to fetch the rights to items, for example when a player opens the chest. */
    public CompletableFuture<Void> requestRights(Item item, long most) {
        return client.enqueue(read("requestRights", "item", item, "amount", Long.toString(most)), result -> null);
    }

    /** Returns how many of an item this server sees. */
    public CompletableFuture<Long> quantity(Item item) {
        return client.enqueue(read("quantity", "item", item), result -> Json.quantity(result, "quantity"));
    }

    /** Returns how many of an item there are, after asking as many servers as the level says. */
    public CompletableFuture<Long> quantity(Item item, ConsistencyLevel level) {
        String name = level == ConsistencyLevel.EVENTUAL ? "LOCAL" : level.name();
        String operation = read("quantity", "item", item, "level", name, "timeoutMs", BORROWING_MS);
        return client.enqueue(operation, result -> Json.quantity(result, "quantity"));
    }

    /** Returns what the storage holds, and its free space. */
    public CompletableFuture<Totals> totals() {
        return client.enqueue(read("totals"), result -> {
            Map<String, Object> free = Json.object(result.get("free"));
            long freeItems = free.containsKey("items") ? Json.quantity(free, "items") : Long.MAX_VALUE;
            return new Totals(Json.quantity(result, "items"), (Long) result.get("kinds"), freeItems);
        });
    }

    /** Returns the limits of the storage, from this server's copy. */
    public CompletableFuture<Capacity> capacity() {
        return definition(false).thenApply(found -> found != null && isOfThisWorld(found) && found.containsKey("capacity")
                ? Capacity.fromJson(Json.object(found.get("capacity")))
                : Capacity.UNLIMITED);
    }

    /**
     * Replaces the limits of the storage on all servers, which needs a majority of the voting ones. Items beyond a new limit
     * stay. It fails with {@code CONFLICT} if a storage of another world is defined under the same id.
     */
    public CompletableFuture<Void> setCapacity(Capacity capacity) {
        Map<String, Object> limits = capacity.toJson();
        return client.call("storages.create", Json.fields("id", id, "world", world, "capacity", limits))
                .exceptionallyCompose(failure -> SiloMeshException.hasCode(failure, "CONFLICT")
                        ? updateCapacity(limits, failure)
                        : CompletableFuture.failedFuture(failure))
                .thenApply(result -> null);
    }

    private CompletableFuture<Map<String, Object>> updateCapacity(Map<String, Object> limits, Throwable conflict) {
        return definition(true).thenCompose(found -> found != null && isOfThisWorld(found)
                ? client.call("storages.update", Map.of("id", id, "capacity", limits))
                : CompletableFuture.failedFuture(conflict));
    }

    /** Completes with null if the id has none. */
    private CompletableFuture<Map<String, Object>> definition(boolean isCurrent) {
        return client.call("storages.get", Map.of("id", id, "linearizable", isCurrent))
                .thenApply(result -> Json.object(result.get("entity")));
    }

    private boolean isOfThisWorld(Map<String, Object> definition) {
        return Objects.equals(definition.get("world"), world);
    }

    /**
     * Returns a page of the storage, the largest quantity first.
     *
     * @param search a part of the id or the custom name, or null for everything
     * @param limit the size of the page, at most 256
     * @param after the {@code next} of the previous page, or null for the first
     */
    public CompletableFuture<Page> list(String search, int limit, String after) {
        String operation = read("list", "search", search, "sort", "quantity", "limit", limit, "after", after);
        return client.enqueue(operation, Storage::pageOf);
    }

    /**
     * Asks the ledgers of all servers who has moved items, which storage events cannot say. The answer includes the
     * moves whose futures have completed.
     *
     * @param limit how many of the newest lines to read, at most 256; those that moved nothing here are left out
     * @param before the {@code next} of the previous page, or null for the newest
     */
    public CompletableFuture<History> history(int limit, String before) {
        Map<String, Object> search = Json.fields("storage", id, "world", world, "limit", limit, "before", before);
        return client.call("ledger.search", search).thenApply(Storage::historyOf);
    }

    /** Opens a copy of this storage that can be read without waiting. Close it when nothing shows it any more. */
    public StorageView view() {
        return client.views().open(this, id, world);
    }

    /** One page in the order of the keys, which changes of quantities do not disturb. */
    CompletableFuture<Page> listByKey(String after) {
        return client.enqueue(read("list", "limit", LARGEST_PAGE, "after", after), Storage::pageOf);
    }

    private static History historyOf(Map<String, Object> result) {
        List<Map<String, Object>> entries = Json.objects(result.get("entries"));
        List<Move> moves = entries.stream()
                .filter(line -> "durable".equals(line.get("outcome")) || "compensated".equals(line.get("outcome")))
                .map(Storage::moveOf)
                .toList();
        boolean isComplete = entries.stream().noneMatch(entry -> entry.get("type").equals("gap"))
                && Json.objects(result.get("servers")).stream()
                        .allMatch(server -> List.of("answered", "truncated").contains(server.get("state")));
        return new History(moves, isComplete, (String) result.get("next"));
    }

    private static Move moveOf(Map<String, Object> line) {
        long amount = Json.quantity(line, "amount");
        return new Move(
                Instant.ofEpochMilli(((Number) line.get("timeMs")).longValue()),
                (String) line.get("serverId"),
                (String) Json.object(line.getOrDefault("undoes", line)).get("by"),
                Item.fromJson(line.get("item")),
                line.get("type").equals("withdraw") ? -amount : amount,
                line.containsKey("undoes") || line.get("type").equals("settlement"));
    }

    static Page pageOf(Map<String, Object> result) {
        List<Entry> entries = Json.objects(result.get("entries")).stream()
                .map(entry -> new Entry(
                        Item.fromJson(entry.get("item")),
                        Json.quantity(entry, "quantity"),
                        Json.quantity(entry, "available")))
                .toList();
        List<Entry> listed = result.containsKey("incomplete") ? new ListWhileLoading<>(entries) : entries;
        return new Page(listed, (Long) result.get("total"), (String) result.get("next"));
    }

    private String asMachine(String options) {
        return machine != null ? options + "\"machine\":" + Json.write(machine) + "," : options;
    }

    private CompletableFuture<Long> move(String name, String options, Item item, long amount) {
        return move(name, options, item, amount, result -> Json.quantity(result, "amount"));
    }

    /** Writes the JSON directly, because a tick may make thousands of these calls on the game's thread. */
    private <T> CompletableFuture<T> move(
            String name, String options, Item item, long amount, Function<Map<String, Object>, T> read) {
        String operation = "{\"op\":\"" + name + "\",\"item\":" + item.json() + ",\"amount\":" + Json.quantity(amount)
                + "," + options + attribution;
        return client.enqueue(operation, read);
    }

    private String read(String name, Object... fields) {
        Map<String, Object> operation = Json.fields("op", name, "storage", id, "world", world);
        operation.putAll(Json.fields(fields));
        return Json.write(operation);
    }
}
