package silomesh;

/** How far a node takes part in its mesh. */
public enum Standing {
    /** It has not caught up since its start, and has no link. Players can take only what this server has the rights to. */
    ALONE,
    /** It is linked, and has yet to catch up. Storages may look emptier than they are. */
    LOADING,
    /** It has caught up, or has nobody to wait for. */
    READY,
    /** The mesh knows another server by its name. Logins and moves of sessions fail with {@code LINK_REFUSED}. */
    REFUSED,
    /** It is stopping, or has left the mesh. */
    LEFT
}
