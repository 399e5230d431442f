package silomesh;

/** A player whom the session loads from a {@link SaveStore} and saves there. The engine must not load these items. */
public interface StoredInventory extends ItemContainer {
    /** Replaces the live state with the stored one. It is called once, with null at a first login. */
    void apply(byte[] state);

    /** Returns the live state, which has to include all items that {@link #count} reports. */
    byte[] snapshot();
}
