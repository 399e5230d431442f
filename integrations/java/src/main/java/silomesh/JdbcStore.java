package silomesh;

import java.lang.System.Logger.Level;
import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.time.Duration;
import java.util.Deque;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedDeque;
import java.util.concurrent.TimeUnit;
import java.util.regex.Pattern;

/** Saves as rows. Each write is one statement, whose condition or primary key compares the revision. */
final class JdbcStore implements SaveStore {
    private static final Pattern TABLE = Pattern.compile("([A-Za-z_]\\w*\\.)?[A-Za-z_]\\w{0,62}");
    private static final Duration TIMEOUT = Duration.ofSeconds(10);
    /** Shorter than {@code TIMEOUT}, so that the database ends a wait before the driver hangs up. */
    private static final int WAIT_SECONDS = 8;
    /** Lets the warning through that is the only sign of a commit which no standby has confirmed. */
    private static final String WITH_WARNINGS = " RETURNING set_config('client_min_messages', 'warning', true)";
    private static final long IDLE_MS = 5_000;
    /** The class of SQL states for a violated constraint. */
    private static final String CONSTRAINT = "23";

    private static final String READ_ONLY_STATE = "25006";
    /** The errors of a read-only MariaDB or MySQL. */
    private static final Set<Integer> READ_ONLY_CODES = Set.of(1290, 1792, 1836);

    private interface Use<Used, T> {
        T run(Used used) throws SQLException;
    }

    private record Idle(Connection connection, long sinceNanos) {}

    private final Callable<Connection> connector;
    private final boolean reusesConnections;
    private final String table;
    private final boolean creates;
    private final int waitSeconds;
    private final LimitedCalls connecting = new LimitedCalls("the database");
    /** At most one for each thread that has used the store within {@code IDLE_MS}. */
    private final Deque<Idle> idle = new ConcurrentLinkedDeque<>();
    /** A table that was there once is never created again, because that would spoil its restore. */
    private volatile boolean hasTable;
    private volatile boolean isPostgres;

    JdbcStore(Callable<Connection> connector, boolean reusesConnections, String table, boolean creates) {
        this(connector, reusesConnections, table, creates, WAIT_SECONDS);
    }

    JdbcStore(Callable<Connection> connector, boolean reusesConnections, String table, boolean creates, int waitSeconds) {
        if (!TABLE.matcher(table).matches()) {
            throw new IllegalArgumentException("table: a name of letters, digits and _ expected, not " + table);
        }
        this.connector = connector;
        this.reusesConnections = reusesConnections;
        this.table = table;
        this.creates = creates;
        this.waitSeconds = waitSeconds;
    }

    @Override
    public Optional<Save> read(Scope scope) throws Exception {
        requireTable();
        Optional<Save> found = select(scope);
        if (found.isPresent()) {
            return found;
        }
        requireKey();
        return select(scope);
    }

    private Optional<Save> select(Scope scope) throws Exception {
        return run("SELECT state, stamp, revision FROM " + table + " WHERE scope = ?", statement -> {
            statement.setString(1, keyOf(scope));
            try (ResultSet row = statement.executeQuery()) {
                return row.next()
                        ? Optional.of(new Save(row.getBytes(1), row.getBytes(2), row.getString(3)))
                        : Optional.empty();
            }
        });
    }

    @Override
    public boolean write(Scope scope, Save save, String replaces) throws Exception {
        requireTable();
        if (replaces == null) {
            requireKey();
        }
        String sql = replaces == null
                ? "INSERT INTO " + table + " (state, stamp, revision, scope) VALUES (?, ?, ?, ?)"
                : "UPDATE " + table + " SET state = ?, stamp = ?, revision = ? WHERE scope = ? AND revision = ?";
        try {
            return run(isPostgres ? sql + WITH_WARNINGS : sql, statement -> {
                statement.setBytes(1, save.state());
                statement.setBytes(2, save.stamp());
                statement.setString(3, save.revision());
                statement.setString(4, keyOf(scope));
                if (replaces != null) {
                    statement.setString(5, replaces);
                }
                return isPostgres ? statement.executeQuery().next() : statement.executeUpdate() == 1;
            });
        } catch (SQLException failure) {
            boolean isConstraint = String.valueOf(failure.getSQLState()).startsWith(CONSTRAINT);
            if (replaces == null && isConstraint && read(scope).isPresent()) {
                return false;
            }
            throw failure;
        }
    }

    /** A restore of PostgreSQL adds the key after the rows, and until then any player would be taken for a new one. */
    private void requireKey() throws Exception {
        String sql = isPostgres
                ? "SELECT 1 FROM pg_index WHERE indrelid = '" + table + "'::regclass AND indisunique"
                : "SHOW KEYS FROM " + table + " WHERE Non_unique = 0 AND Column_name = 'scope'";
        if (!run(sql, statement -> statement.executeQuery().next())) {
            throw new SQLException(table + " has no primary key; wait for its restore to end, or add the key on scope");
        }
    }

    private void requireTable() throws Exception {
        if (hasTable) {
            return;
        }
        String product = onConnection(connection -> connection.getMetaData().getDatabaseProductName());
        // The text columns of MariaDB ignore case and trailing spaces, which would merge two players.
        String columns = switch (product) {
            case "PostgreSQL" -> "scope TEXT PRIMARY KEY, state BYTEA NOT NULL, stamp BYTEA NOT NULL";
            case "MariaDB", "MySQL" ->
                "scope VARBINARY(767) PRIMARY KEY, state LONGBLOB NOT NULL, stamp LONGBLOB NOT NULL";
            default -> throw SiloMeshException.refused(
                    "CONFIG_INVALID", "SaveStore.jdbc needs PostgreSQL or MariaDB; implement SaveStore for " + product);
        };
        isPostgres = product.equals("PostgreSQL");
        if (creates) {
            create(columns);
        }
        hasTable = true;
    }

    private void create(String columns) throws Exception {
        try {
            String create = "CREATE TABLE IF NOT EXISTS " + table + " (" + columns + ", revision VARCHAR(36) NOT NULL)";
            run(create, PreparedStatement::execute);
        } catch (SQLException refusal) {
            // Another server may have created it at the same moment, or an administrator for a user without that right.
            try {
                run("SELECT revision FROM " + table + " WHERE 1 = 0", PreparedStatement::execute);
            } catch (SQLException missing) {
                throw refusal;
            }
        }
    }

    private <T> T run(String sql, Use<PreparedStatement, T> query) throws Exception {
        return onConnection(connection -> {
            JdbcWaits.Work<T> work = () -> {
                try (PreparedStatement statement = connection.prepareStatement(sql)) {
                    return isPostgres ? JdbcWaits.onPostgres(statement, waitSeconds, () -> query.run(statement)) : query.run(statement);
                }
            };
            // A statement that is prepared on the server already waits for the table.
            return isPostgres ? work.run() : JdbcWaits.onMysql(connection, waitSeconds, work);
        });
    }

    private <T> T onConnection(Use<Connection, T> use) throws Exception {
        Idle reused = idle.pollFirst();
        Connection connection = reused == null ? connecting.call(TIMEOUT, connector, JdbcStore::close) : reused.connection();
        boolean isReusable = false;
        try {
            connection.setAutoCommit(true);
            connection.setNetworkTimeout(Runnable::run, (int) TIMEOUT.toMillis());
            T result = use.run(connection);
            isReusable = reusesConnections && !connection.isClosed();
            return result;
        } catch (SQLException failure) {
            if (isOfFormerPrimary(failure)) {
                abort(connection);
            }
            throw failure;
        } finally {
            if (isReusable) {
                keep(new Idle(connection, System.nanoTime()));
            } else {
                close(connection);
            }
        }
    }

    private void keep(Idle kept) {
        idle.addFirst(kept);
        CompletableFuture.delayedExecutor(IDLE_MS, TimeUnit.MILLISECONDS, Runnable::run).execute(() -> {
            if (idle.remove(kept)) {
                Workers.startDaemon("jdbc", () -> close(kept.connection()));
            }
        });
    }

    private boolean isOfFormerPrimary(SQLException failure) {
        return READ_ONLY_STATE.equals(failure.getSQLState()) || !isPostgres && READ_ONLY_CODES.contains(failure.getErrorCode());
    }

    /** A pool would lend a connection again that is merely closed. */
    private static void abort(Connection connection) {
        try {
            connection.abort(Runnable::run);
            // A pool discards a connection once it has seen a call on it fail.
            connection.createStatement().execute("SELECT 1");
        } catch (SQLException expected) {
            Workers.LOG.log(Level.DEBUG, "a connection to a read-only database was given up");
        }
    }

    private static void close(Connection connection) {
        try {
            connection.close();
        } catch (SQLException broken) {
            Workers.LOG.log(Level.DEBUG, "a connection to the database could not be closed", broken);
        }
    }

    private static String keyOf(Scope scope) {
        return scope.kind() + ":" + scope.id();
    }
}
