package silomesh;

import java.util.Map;
import java.util.UUID;

/**
 * A block that gives access to a storage.
 *
 * @param id see {@link Entity#id}
 * @param storage the id of the storage
 * @param ownWorld whether that is a storage of the anchor's world, rather than one that all servers share
 * @param position where the block is; no two anchors share a place
 * @param metadata see {@link Entity#metadata}
 * @param version see {@link Entity#version}
 */
public record Anchor(
        UUID id, String storage, boolean ownWorld, WorldPosition position, Map<String, Object> metadata, long version)
        implements Entity {

    /** A new anchor of a shared storage. */
    public static Anchor of(UUID id, String storage, WorldPosition position) {
        return new Anchor(id, storage, false, position, Map.of(), 0);
    }

    /** This anchor with other metadata. */
    public Anchor withMetadata(Map<String, Object> data) {
        return new Anchor(id, storage, ownWorld, position, data, version);
    }

    Map<String, Object> toJson() {
        return Json.fields(
                "storage", storage,
                "ownWorld", ownWorld,
                "world", position.worldId(),
                "position", position.position().toJson(),
                "metadata", metadata);
    }

    static Anchor fromJson(Map<String, Object> json) {
        return new Anchor(
                UUID.fromString((String) json.get("id")),
                (String) json.get("storage"),
                Boolean.TRUE.equals(json.get("ownWorld")),
                WorldPosition.fromJson(json),
                Map.copyOf(Json.object(json.get("metadata"))),
                (Long) json.get("version"));
    }
}
