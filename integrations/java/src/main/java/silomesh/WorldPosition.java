package silomesh;

import java.util.Map;
import java.util.Objects;

/**
 * A block, and the world that it is in.
 *
 * @param worldId the id of the world
 * @param position the place in that world
 */
public record WorldPosition(String worldId, Position position) {
    /** Refuses nulls. */
    public WorldPosition {
        Objects.requireNonNull(worldId, "worldId");
        Objects.requireNonNull(position, "position");
    }

    /** A hash of both parts. Places in different worlds can share one, so use the record itself as a map's key. */
    public long toGlobalKey() {
        return worldId.hashCode() ^ position.toKey();
    }

    static WorldPosition fromJson(Map<String, Object> entity) {
        Map<String, Object> at = Json.object(entity.get("position"));
        Position position = new Position(intOf(at.get("x")), intOf(at.get("y")), intOf(at.get("z")));
        return new WorldPosition((String) entity.get("world"), position);
    }

    private static int intOf(Object number) {
        return ((Number) number).intValue();
    }
}
