package silomesh;

import java.text.Normalizer;
import java.util.Map;

/**
 * The unit that a game saves and loads atomically.
 *
 * @param kind "world" or "player"
 * @param id the name of the chunk or the player
 */
public record Scope(String kind, String id) {
    /** A chunk, with its chests and machines. It may be as large as the whole map. */
    public static Scope world(String id) {
        return new Scope("world", id);
    }

    /** A player, with the inventory. If each server keeps its own inventory of a player, add the server to the id. */
    public static Scope player(String id) {
        return new Scope("player", id);
    }

    /** The scope as the node's messages name it, such as {@code player:steve}. */
    @Override
    public String toString() {
        return kind + ":" + id;
    }

    static Scope fromJson(Object json) {
        Map.Entry<String, Object> only = Json.object(json).entrySet().iterator().next();
        return new Scope(only.getKey(), (String) only.getValue());
    }

    /** The node takes both spellings of an accented letter for one player, who must therefore have one save. */
    Scope normalized() {
        return new Scope(kind, Normalizer.normalize(id, Normalizer.Form.NFC));
    }

    /** Who the ledger names for this scope's moves, within the node's limit of 128 characters. */
    String actor() {
        return kind.length() + id.length() < 128 ? kind + ":" + id : id;
    }
}
