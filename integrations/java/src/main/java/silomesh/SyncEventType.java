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
    SERVER_LEAVE
}
