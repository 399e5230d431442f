package silomesh;

import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.UUID;

/**
 * A flow of items between a container in a world and the storage of an anchor. The game runs it, with
 * {@link InventorySession#transfer}.
 *
 * @param id see {@link Entity#id}
 * @param anchor the id of the anchor, which cannot change
 * @param position where the container is, which cannot change
 * @param direction which way the items go
 * @param filter whether {@code items} lists what moves, or what does not
 * @param items item keys and patterns such as {@code *_ore}
 * @param rate the most items a second
 * @param enabled false pauses it
 * @param keepInContainer how many of each kind an output fills up to or an input leaves, or null for no such level
 * @param leaveInStorage how many of each kind an output leaves in the storage, or null for none
 * @param metadata see {@link Entity#metadata}
 * @param version see {@link Entity#version}
 */
public record ContainerTransfer(
        UUID id,
        UUID anchor,
        WorldPosition position,
        Direction direction,
        Filter filter,
        List<String> items,
        long rate,
        boolean enabled,
        Long keepInContainer,
        Long leaveInStorage,
        Map<String, Object> metadata,
        long version)
        implements Entity {

    /** Which way the items go. */
    public enum Direction {
        /** From the container into the storage. */
        INPUT,
        /** From the storage into the container. */
        OUTPUT
    }

    /** What the list of items means. */
    public enum Filter {
        /** Only these move. */
        WHITELIST,
        /** All others move. */
        BLACKLIST
    }

    /** A new transfer of up to 64 items a second, of any kind. */
    public static ContainerTransfer of(UUID id, UUID anchor, WorldPosition position, Direction direction) {
        return new ContainerTransfer(
                id, anchor, position, direction, Filter.BLACKLIST, List.of(), 64, true, null, null, Map.of(), 0);
    }

    /** This transfer with another filter. */
    public ContainerTransfer withFilter(Filter mode, List<String> patterns) {
        return new ContainerTransfer(id, anchor, position, direction, mode, patterns, rate, enabled,
                keepInContainer, leaveInStorage, metadata, version);
    }

    /** This transfer at another rate, or paused. */
    public ContainerTransfer withPace(long itemsPerSecond, boolean isEnabled) {
        return new ContainerTransfer(id, anchor, position, direction, filter, items, itemsPerSecond, isEnabled,
                keepInContainer, leaveInStorage, metadata, version);
    }

    Map<String, Object> toJson() {
        Map<String, Object> json = Json.fields(
                "anchor", anchor.toString(),
                "world", position.worldId(),
                "position", position.position().toJson(),
                "direction", direction.name().toLowerCase(Locale.ROOT),
                "filter", filter.name().toLowerCase(Locale.ROOT),
                "items", items,
                "rate", rate,
                "enabled", enabled,
                "metadata", metadata);
        json.put("keepInContainer", keepInContainer);
        json.put("leaveInStorage", leaveInStorage);
        return json;
    }

    static ContainerTransfer fromJson(Map<String, Object> json) {
        return new ContainerTransfer(
                UUID.fromString((String) json.get("id")),
                UUID.fromString((String) json.get("anchor")),
                WorldPosition.fromJson(json),
                Direction.valueOf(((String) json.get("direction")).toUpperCase(Locale.ROOT)),
                Filter.valueOf(((String) json.get("filter")).toUpperCase(Locale.ROOT)),
                Json.strings(json.get("items")),
                (Long) json.get("rate"),
                (Boolean) json.get("enabled"),
                (Long) json.get("keepInContainer"),
                (Long) json.get("leaveInStorage"),
                Map.copyOf(Json.object(json.get("metadata"))),
                (Long) json.get("version"));
    }
}
