package silomesh;

import java.util.UUID;

/**
 * A row that stays in the game's table although the mesh does not have it.
 *
 * @param id the row's id
 * @param reason why the mesh lacks it
 * @param error why it was refused, or null for an unknown row
 */
public record KeptRow(UUID id, Reason reason, SiloMeshException error) {
    /** Why the mesh lacks a row. */
    public enum Reason {
        /** It could not be adopted. Every start tries again, for as long as the table has the row. */
        REFUSED,
        /** The mesh has neither the row nor a record of its deletion. */
        UNKNOWN
    }
}
