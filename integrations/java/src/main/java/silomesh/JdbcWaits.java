package silomesh;

import java.sql.Connection;
import java.sql.SQLException;
import java.sql.SQLWarning;
import java.sql.Statement;

/**
 * Ends a statement's waits in the database itself. A statement that waits for a lock may not notice that its client has gone,
 * so a network timeout alone would leave one connection behind for each call.
 */
final class JdbcWaits {
    /** The routine of PostgreSQL that waits for standbys. Unlike the text of its warning, this name is never translated. */
    private static final String STANDBY_WAIT = "SyncRepWaitForLSN";

    interface Work<T> {
        T run() throws SQLException;
    }

    private JdbcWaits() {}

    /**
     * The driver cancels the statement and stays connected, which PgBouncer needs to pass the cancel on. PostgreSQL answers a
     * commit whose wait for its standbys is cancelled with success and a warning, although a failover would lose it.
     */
    static <T> T onPostgres(Statement statement, int seconds, Work<T> work) throws SQLException {
        statement.setQueryTimeout(seconds);
        T result = work.run();
        for (SQLWarning warning = statement.getWarnings(); warning != null; warning = warning.getNextWarning()) {
            if (isOfStandbyWait(warning)) {
                throw new SQLException(
                        "the wait for a synchronous standby was cancelled, so a failover can lose this write; check the standbys",
                        warning);
            }
        }
        return result;
    }

    /**
     * A query timeout may become a {@code KILL QUERY}, which ends MariaDB's wait for a replica and lets the commit report
     * success. These limits end only waits for locks. The connection may be the plugin's, so it gets its own limits back afterwards.
     */
    static <T> T onMysql(Connection connection, int seconds, Work<T> work) throws SQLException {
        execute(connection, "SET @silo_table_wait = @@lock_wait_timeout, @silo_row_wait = @@innodb_lock_wait_timeout,"
                + " SESSION lock_wait_timeout = " + seconds + ", SESSION innodb_lock_wait_timeout = " + seconds);
        try {
            return work.run();
        } finally {
            restoreLimits(connection);
        }
    }

    /** A failure costs the connection, and must not hide the outcome of the work. */
    private static void restoreLimits(Connection connection) throws SQLException {
        try {
            execute(connection, "SET SESSION lock_wait_timeout = @silo_table_wait, SESSION innodb_lock_wait_timeout = @silo_row_wait");
        } catch (SQLException broken) {
            connection.abort(Runnable::run);
        }
    }

    private static void execute(Connection connection, String sql) throws SQLException {
        try (Statement statement = connection.createStatement()) {
            statement.execute(sql);
        }
    }

    /** The client is compiled without a driver, and a plugin may have relocated its own. */
    private static boolean isOfStandbyWait(SQLWarning warning) {
        try {
            Object details = warning.getClass().getMethod("getServerErrorMessage").invoke(warning);
            return STANDBY_WAIT.equals(details.getClass().getMethod("getRoutine").invoke(details));
        } catch (ReflectiveOperationException ofAnotherDriver) {
            return String.valueOf(warning.getMessage()).contains("synchronous replication");
        }
    }
}
