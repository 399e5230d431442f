package silomesh;

import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.Map;

/**
 * What became of the moves that followed a save. The session has applied it, so it is only for telling the player.
 *
 * @param serverId the server that wrote the save, or null for an outdated one
 * @param outcome unless it is {@code RECONCILED}, items may be doubled or lost
 * @param undone insertions that are the player's again, and as negative amounts takes that are back in their storages
 * @param corrections what the inventory was given, or lost if negative, for moves that could not be undone
 */
public record Reconciliation(String serverId, Outcome outcome, Map<Item, Long> undone, Map<Item, Long> corrections) {
    /** Whether the moves are known. */
    public enum Outcome {
        /** The save and the storages agree again. */
        RECONCILED,
        /** The server no longer knows what followed the save. */
        UNVERIFIABLE,
        /** The server has left the mesh. */
        OWNER_RETIRED,
        /** The save is an older copy, and taking items back from it has not made up for that. */
        OUTDATED
    }

    static Reconciliation fromJson(Map<String, Object> json) {
        return new Reconciliation(
                (String) json.get("serverId"),
                Json.constant(Outcome.class, json.get("outcome")),
                sumsOf(json.get("undone")),
                sumsOf(json.get("corrections")));
    }

    static Map<Item, Long> sumsOf(Object corrections) {
        Map<Item, Long> sums = new LinkedHashMap<>();
        for (Map<String, Object> each : Json.objects(corrections)) {
            Stamp.book(sums, Item.fromJson(each.get("item")), Json.exactQuantity(each, "amount"));
        }
        return Collections.unmodifiableMap(sums);
    }

    boolean isWorthTelling() {
        return outcome != Outcome.RECONCILED || !undone.isEmpty() || !corrections.isEmpty();
    }
}
