package silomesh;

/**
 * The unit that a game saves and loads atomically.
 *
 * @param kind "world" or "player"
 * @param id the name of the world or the player
 */
public record Scope(String kind, String id) {
    /** A world, with its chests and machines. */
    public static Scope world(String id) {
        return new Scope("world", id);
    }

    /** A player, with the inventory. */
    public static Scope player(String id) {
        return new Scope("player", id);
    }

    /** Who the ledger names for this scope's moves, within the node's limit of 128 characters. */
    String actor() {
        return kind.length() + id.length() < 128 ? kind + ":" + id : id;
    }
}
