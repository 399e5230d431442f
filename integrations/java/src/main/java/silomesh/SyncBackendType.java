package silomesh;

/** What carries the data of a cluster. */
public enum SyncBackendType {
    /** Nothing: an {@link InMemorySyncProvider} serves one server. */
    MEMORY,
    /** Direct links between the nodes. */
    MESH,
    /** The Redis that the nodes' own configuration names. */
    REDIS,
    /** The SQL database that the nodes' own configuration names. */
    DATABASE
}
