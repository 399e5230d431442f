package silomesh;

import java.util.List;
import java.util.Map;

/**
 * Why a take moved fewer items than it was asked for.
 *
 * @param reason the cause, for programs
 * @param message the cause in English, such as "40 are with server mine, which is away"
 * @param holders with {@code RIGHTS_UNREACHABLE}, the five servers that have the most of the items
 */
public record Shortfall(Reason reason, String message, List<Holder> holders) {
    static final Shortfall NO_SPACE =
            new Shortfall(Reason.INVENTORY_FULL, "the inventory has no space for more", List.of());

    /** Whether the node is still loading the storages, so that the same take may succeed in a moment. */
    public boolean isLoading() {
        return holders instanceof ListWhileLoading;
    }

    /** The causes of a short take. */
    public enum Reason {
        /** The storage has no more, as far as this server has seen. */
        STORAGE_LACKS,
        /** The inventory has no space for more. */
        INVENTORY_FULL,
        /** The storage has more, but this server cannot get the rights to them for now. They are not lost. */
        RIGHTS_UNREACHABLE
    }

    /**
     * A server that has the rights to some of the items.
     *
     * @param serverId its name
     * @param amount how many it has
     * @param state "away", "slow", "starting" or "stranded"
     */
    public record Holder(String serverId, long amount, String state) {}

    static Shortfall fromJson(Map<String, Object> json) {
        Map<String, Object> locked = Json.object(json.getOrDefault("locked", Map.of()));
        List<Holder> holders = Json.objects(locked.getOrDefault("holders", List.of())).stream()
                .map(each -> new Holder(
                        (String) each.get("serverId"), Json.quantity(each, "amount"), (String) each.get("state")))
                .toList();
        Reason reason = Json.constant(Reason.class, json.get("reason"));
        String message = (String) json.get("message");
        return new Shortfall(reason, message, json.containsKey("loading") ? new ListWhileLoading<>(holders) : holders);
    }
}
