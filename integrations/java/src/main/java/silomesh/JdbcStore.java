package silomesh;

import java.lang.System.Logger.Level;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.util.Deque;
import java.util.Optional;
import java.util.Properties;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedDeque;
import java.util.concurrent.TimeUnit;
import java.util.regex.Pattern;

/** Saves as rows. Each write is one statement, whose condition or primary key compares the revision. */
final class JdbcStore implements SaveStore {
    private static final Pattern TABLE = Pattern.compile("([A-Za-z_]\\w*\\.)?[A-Za-z_]\\w{0,62}");
    private static final int TIMEOUT_MS = 10_000;
    private static final long IDLE_MS = 5_000;
    /** The class of SQL states for a violated constraint. */
    private static final String CONSTRAINT = "23";

    private interface Query<T> {
        T run(PreparedStatement statement) throws SQLException;
    }

    private record Idle(Connection connection, long sinceNanos) {}

    private final Callable<Connection> connector;
    private final boolean reusesConnections;
    private final String table;
    /** At most one for each thread that has used the store within {@code IDLE_MS}. */
    private final Deque<Idle> idle = new ConcurrentLinkedDeque<>();
    private volatile boolean hasTable;

    JdbcStore(Callable<Connection> connector, boolean reusesConnections, String table) {
        if (!TABLE.matcher(table).matches()) {
            throw new IllegalArgumentException("table: a name of letters, digits and _ expected, not " + table);
        }
        this.connector = connector;
        this.reusesConnections = reusesConnections;
        this.table = table;
    }

    /** Some failures quote the URL, which may hold a password, and they end up in the log. */
    static Connection connect(String url, Properties properties) throws SQLException {
        try {
            return DriverManager.getConnection(url, properties);
        } catch (SQLException failure) {
            String message = String.valueOf(failure.getMessage());
            throw message.contains(url)
                    ? new SQLException(message.replace(url, "the store's URL"), failure.getSQLState())
                    : failure;
        }
    }

    @Override
    public Optional<Save> read(Scope scope) throws Exception {
        requireTable();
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
        String sql = replaces == null
                ? "INSERT INTO " + table + " (state, stamp, revision, scope) VALUES (?, ?, ?, ?)"
                : "UPDATE " + table + " SET state = ?, stamp = ?, revision = ? WHERE scope = ? AND revision = ?";
        try {
            return run(sql, statement -> {
                statement.setBytes(1, save.state());
                statement.setBytes(2, save.stamp());
                statement.setString(3, save.revision());
                statement.setString(4, keyOf(scope));
                if (replaces != null) {
                    statement.setString(5, replaces);
                }
                return statement.executeUpdate() == 1;
            });
        } catch (SQLException failure) {
            boolean isConstraint = String.valueOf(failure.getSQLState()).startsWith(CONSTRAINT);
            if (replaces == null && isConstraint && read(scope).isPresent()) {
                return false;
            }
            throw failure;
        }
    }

    private void requireTable() throws Exception {
        if (hasTable) {
            return;
        }
        String product = run("SELECT 1", statement -> statement.getConnection().getMetaData().getDatabaseProductName());
        // The text columns of MariaDB ignore case and trailing spaces, which would merge two players.
        String columns = switch (product) {
            case "PostgreSQL" -> "scope TEXT PRIMARY KEY, state BYTEA NOT NULL, stamp BYTEA NOT NULL";
            case "MariaDB", "MySQL" ->
                "scope VARBINARY(767) PRIMARY KEY, state LONGBLOB NOT NULL, stamp LONGBLOB NOT NULL";
            default -> throw SiloMeshException.refused(
                    "CONFIG_INVALID", "SaveStore.jdbc needs PostgreSQL or MariaDB; implement SaveStore for " + product);
        };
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
        hasTable = true;
    }

    private <T> T run(String sql, Query<T> query) throws Exception {
        Idle reused = idle.pollFirst();
        Connection connection = reused == null ? connector.call() : reused.connection();
        boolean isReusable = false;
        try {
            connection.setAutoCommit(true);
            connection.setNetworkTimeout(Runnable::run, TIMEOUT_MS);
            try (PreparedStatement statement = connection.prepareStatement(sql)) {
                T result = query.run(statement);
                isReusable = reusesConnections;
                return result;
            }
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
