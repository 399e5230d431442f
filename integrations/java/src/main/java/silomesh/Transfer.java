package silomesh;

import java.util.List;
import java.util.Map;
import java.util.UUID;

/**
 * A flow of items between the storages of two anchors, which the mesh runs by itself.
 *
 * @param id see {@link Entity#id}
 * @param from the anchor of the source, which cannot change
 * @param to the anchor of the target, which cannot change
 * @param items item keys and patterns such as {@code *_ore}
 * @param rate the most items a second
 * @param enabled false pauses it
 * @param leaveInStorage how many of each kind stay in the source, or null for none
 * @param metadata see {@link Entity#metadata}
 * @param version see {@link Entity#version}
 */
public record Transfer(
        UUID id,
        UUID from,
        UUID to,
        List<String> items,
        long rate,
        boolean enabled,
        Long leaveInStorage,
        Map<String, Object> metadata,
        long version)
        implements Entity {

    /** A new transfer of up to 64 items a second. */
    public static Transfer of(UUID id, UUID from, UUID to, List<String> items) {
        return new Transfer(id, from, to, items, 64, true, null, Map.of(), 0);
    }

    /** This transfer at another rate, or paused. */
    public Transfer withPace(long itemsPerSecond, boolean isEnabled) {
        return new Transfer(id, from, to, items, itemsPerSecond, isEnabled, leaveInStorage, metadata, version);
    }

    Map<String, Object> toJson() {
        Map<String, Object> json = Json.fields(
                "from", from.toString(),
                "to", to.toString(),
                "items", items,
                "rate", rate,
                "enabled", enabled,
                "metadata", metadata);
        json.put("leaveInStorage", leaveInStorage);
        return json;
    }

    static Transfer fromJson(Map<String, Object> json) {
        return new Transfer(
                UUID.fromString((String) json.get("id")),
                UUID.fromString((String) json.get("from")),
                UUID.fromString((String) json.get("to")),
                Json.strings(json.get("items")),
                (Long) json.get("rate"),
                (Boolean) json.get("enabled"),
                (Long) json.get("leaveInStorage"),
                Map.copyOf(Json.object(json.get("metadata"))),
                (Long) json.get("version"));
    }
}
