package silomesh;

/** What a {@link SyncEvent} reports. Custom types and compensations arrive as a {@link MeshEvent}. */
public enum SyncEventType {
    ANCHOR_CREATED,
    ANCHOR_DELETED,
    TRANSFER_CREATED,
    TRANSFER_UPDATED,
    TRANSFER_DELETED,
    STORAGE_DEPOSIT,
    STORAGE_WITHDRAW,
    /** Events were missed, so whatever the game has derived from them must be read again. */
    STORAGE_SYNC_FULL,
    SERVER_JOIN,
    SERVER_LEAVE;

    private static final String CUSTOM = "custom:";

    /**
     * The type under which a game's own event travels. The readers of anchors, transfers and moves in other languages
     * expect the node's payloads, so a game's event of such a type is a custom one for them.
     */
    String publishedName() {
        return this == STORAGE_SYNC_FULL || this == SERVER_JOIN || this == SERVER_LEAVE ? name() : CUSTOM + name();
    }

    /** The type with this name, or this {@link #publishedName}. */
    static SyncEventType of(String name) {
        return valueOf(name.startsWith(CUSTOM) ? name.substring(CUSTOM.length()) : name);
    }
}
