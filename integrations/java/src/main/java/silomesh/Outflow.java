package silomesh;

import java.lang.System.Logger.Level;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/**
 * What has left an inventory outside storages since its stored save, such as drops and gifts. No undo brings those items
 * back, so they exist twice if another session goes on from that save. It runs on the session's thread.
 */
final class Outflow {
    private static final int MOST_KINDS = 4_096;
    private static final int LONGEST_NAME = 200;

    /** The inventory and its account at a snapshot, less what the storages had given by then. */
    record Balance(long number, byte[] state, Map<Item, Long> items) {}

    private final StoredInventory inventory;
    /** What the storages have given since the last save that left no write behind it. */
    private final Map<Item, Long> gains = new HashMap<>();
    private Balance stored;
    private Balance latest;

    Outflow(StoredInventory inventory) {
        this.inventory = inventory;
    }

    void gained(Item item, long amount) {
        Stamp.book(gains, item, amount);
    }

    /** The state is null if the game cannot give one. */
    Balance capture(byte[] state, Stamp stamp) {
        Map<Item, Long> items = counts();
        if (items != null) {
            stamp.account().forEach((item, amount) -> Stamp.book(items, item, amount));
            gains.forEach((item, amount) -> Stamp.book(items, item, -amount));
        }
        latest = new Balance(latest == null ? 0 : latest.number() + 1, state, items);
        return latest;
    }

    void stored(Balance balance) {
        if (stored == null || stored.number() < balance.number()) {
            stored = balance;
        }
        if (balance == latest) {
            // Only differences matter, so the gains can begin anew.
            if (balance.items() != null) {
                gains.forEach((item, amount) -> Stamp.book(balance.items(), item, amount));
            }
            gains.clear();
        }
    }

    private Map<Item, Long> counts() {
        try {
            Map<Item, Long> counts = inventory.itemCounts();
            return counts == null ? null : new HashMap<>(counts);
        } catch (RuntimeException | Error failure) {
            // A report must not cost the player a save.
            Workers.LOG.log(Level.DEBUG, "itemCounts has failed", failure);
            return null;
        }
    }

    /** The fields of {@code saves.outlived} for the latest snapshot, or null if the stored save lacks nothing. */
    Map<String, Object> report(String mark) {
        if (stored == null) {
            return null;
        }
        if (stored.items() == null || latest.items() == null) {
            return Arrays.equals(stored.state(), latest.state()) ? null : Map.of("session", mark);
        }
        Map<Item, Long> surplus = new HashMap<>();
        stored.items().forEach((item, amount) -> Stamp.book(surplus, item, amount));
        latest.items().forEach((item, amount) -> Stamp.book(surplus, item, -amount));
        List<Map<String, Object>> entries = surplus.entrySet().stream()
                .limit(MOST_KINDS)
                .map(entry -> Json.fields(
                        "item", Json.shortened(entry.getKey().toString(), LONGEST_NAME),
                        "amount", entry.getValue().toString()))
                .toList();
        return entries.isEmpty() ? null : Map.of("session", mark, "surplus", entries);
    }
}
