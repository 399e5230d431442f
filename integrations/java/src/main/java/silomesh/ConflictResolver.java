package silomesh;

/**
 * Decides between two values of one entity. The quantities in storages never need one.
 *
 * @param <T> the type of the values
 */
@FunctionalInterface
public interface ConflictResolver<T> {
    /** Returns the value to keep: the game's own, the mesh's, or one made from both. */
    T resolve(T local, T remote, ConflictContext context);

    /** Whether only a person can decide. The mesh's value then stays, and the call fails with {@code CONFLICT}. */
    default boolean requiresManualResolution(T local, T remote) {
        return false;
    }
}
