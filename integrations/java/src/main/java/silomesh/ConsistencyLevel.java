package silomesh;

/** How many servers a write has reached, or a read has asked. */
public enum ConsistencyLevel {
    /** This server alone. A write is in its journal. */
    LOCAL,
    /** This server, while the others follow in the background. */
    EVENTUAL,
    /** A majority of the servers. */
    QUORUM,
    /** All servers. */
    STRONG
}
