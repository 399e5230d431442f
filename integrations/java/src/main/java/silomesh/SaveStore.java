package silomesh;

import java.nio.file.Path;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Properties;
import javax.sql.DataSource;

/**
 * Where a plugin keeps its players, in a place that all servers share. Its methods may block, as they run on background
 * threads, and a call is repeated after 30 seconds. Nothing else may change a save without changing its revision.
 */
public interface SaveStore {
    /**
     * A stored save, whose parts are read and written atomically.
     *
     * @param state the game's own data
     * @param stamp the session's data, which is null or empty in a save that is imported from before the plugin
     * @param revision up to 36 characters that no other write has
     */
    record Save(byte[] state, byte[] stamp, String revision) {
        /** Takes a missing stamp for an empty one. */
        public Save {
            stamp = Objects.requireNonNullElse(stamp, new byte[0]);
        }

        /** What the inventory is owed, or owes if negative, with the items of moves that were in flight. */
        public Map<Item, Long> debts() {
            return Stamp.parse(stamp).account();
        }

        /** Whether the save was closed and awaits no corrections, so that it needs no particular server. */
        public boolean isSettled() {
            Stamp parsed = Stamp.parse(stamp);
            return !parsed.isInUse() && parsed.carried().isEmpty();
        }
    }

    /** Returns the latest completed write of any server, so it must use neither a cache nor a lagging replica. */
    Optional<Save> read(Scope scope) throws Exception;

    /**
     * Stores a save durably if the stored one has the revision {@code replaces}, or if that is null and there is none.
     * Otherwise it changes nothing and returns false. A write that throws may still take effect, and is followed by
     * the same or a later one.
     */
    boolean write(Scope scope, Save save, String replaces) throws Exception;

    /** One file for each save, for servers on one machine. The folder is created, and must be on a local disk. */
    static SaveStore folder(Path folder) {
        return folder(folder, true);
    }

    /** The same, but unless {@code create} is true, calls fail while the folder is missing, as during a restore. */
    static SaveStore folder(Path folder, boolean create) {
        return new FolderStore(Objects.requireNonNull(folder), create);
    }

    /**
     * A table in PostgreSQL, MariaDB or MySQL, which is created if it is missing at the first use.
     *
     * <p>A connection attempt and a statement may each take ten seconds, and a wait for a lock eight. The store aborts
     * a connection to a read-only server, so that a pool replaces it.
     */
    static SaveStore jdbc(DataSource database, String table) {
        return jdbc(database, table, true);
    }

    /** The same, but unless {@code create} is true, calls fail while the table is missing, as during a restore. */
    static SaveStore jdbc(DataSource database, String table, boolean create) {
        return new JdbcStore(database::getConnection, false, table, create);
    }

    /**
     * A table for a plugin without a connection pool. The driver may be in the plugin's own jar. The properties are the
     * driver's, such as user and password.
     */
    static SaveStore jdbc(String url, Properties properties, String table) {
        return jdbc(url, properties, table, true);
    }

    /** The same, but unless {@code create} is true, calls fail while the table is missing, as during a restore. */
    static SaveStore jdbc(String url, Properties properties, String table, boolean create) {
        return new JdbcStore(new JdbcUrl(url, properties), true, table, create);
    }
}
