package silomesh;

import java.util.Map;

/** A player whom the session loads from a {@link SaveStore} and saves there. The engine must not load these items. */
public interface StoredInventory extends ItemContainer {
    /** Replaces the live state with the stored one. It is called once, with null at a first login. */
    void apply(byte[] state);

    /** Returns the live state, which has to include all items that {@link #count} reports. */
    byte[] snapshot();

    /**
     * Is called once before the last snapshot, also when a login elsewhere closes the session. Close the player's windows
     * here, so that the items in them come back in time.
     */
    default void beforeLastSave() {}

    /**
     * All items by kind. A session that ends against the game's will extracts them after its last snapshot, so that a
     * character who plays on cannot hand them out again. A game that outlives a take-over also tells the operator which
     * of them may exist twice. It is called with every snapshot.
     */
    Map<Item, Long> itemCounts();
}
