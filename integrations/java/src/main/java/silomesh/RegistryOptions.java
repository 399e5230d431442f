package silomesh;

import java.util.Collection;
import java.util.List;
import java.util.Objects;
import java.util.function.Consumer;
import java.util.function.Supplier;

/**
 * The options of a {@link SyncAwareRegistry}. An instance is immutable, and each method returns a new one.
 *
 * @param <T> the kind of entity
 */
public final class RegistryOptions<T extends Entity> {
    final String table;
    final Supplier<? extends Collection<T>> rows;
    final List<String> worlds;
    final boolean discardsUnknown;
    final Consumer<KeptRow> onKept;

    /** Follows all worlds, adopts nothing, and logs the rows that are kept. */
    public RegistryOptions() {
        this(null, null, null, false, null);
    }

    private RegistryOptions(
            String table,
            Supplier<? extends Collection<T>> rows,
            List<String> worlds,
            boolean discardsUnknown,
            Consumer<KeptRow> onKept) {
        this.table = table;
        this.rows = rows;
        this.worlds = worlds;
        this.discardsUnknown = discardsUnknown;
        this.onKept = onKept;
    }

    /**
     * Takes the table's existing rows into the mesh under their own ids. Pass it at every start, and open the registry of
     * anchors before those of transfers.
     *
     * @param name a permanent name of 1 to 200 characters. The mesh takes the rows of each name in once, so every server that
     *     has a table of its own needs a name of its own
     * @param present returns the table's present rows, on the game's executor, at the start and after a restart of the node
     */
    public RegistryOptions<T> adopt(String name, Supplier<? extends Collection<T>> present) {
        return new RegistryOptions<>(Objects.requireNonNull(name), Objects.requireNonNull(present), worlds, discardsUnknown, onKept);
    }

    /** Follows only these worlds, and leaves other rows alone. A {@link Transfer} counts for the worlds of both its anchors. */
    public RegistryOptions<T> worlds(Collection<String> chosen) {
        return new RegistryOptions<>(table, rows, List.copyOf(chosen), discardsUnknown, onKept);
    }

    /**
     * Unregisters the rows that would be reported as {@code UNKNOWN}, for a table that is only a cache of the mesh. Together
     * with {@link #worlds}, it applies only to rows whose world {@link #adopt} shows.
     */
    public RegistryOptions<T> discardUnknown() {
        return new RegistryOptions<>(table, rows, worlds, true, onKept);
    }

    /** Tells the game, in place of the log, once of each row that is kept. */
    public RegistryOptions<T> onKept(Consumer<KeptRow> listener) {
        return new RegistryOptions<>(table, rows, worlds, discardsUnknown, Objects.requireNonNull(listener));
    }
}
