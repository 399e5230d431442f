package silomesh;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Proxy;
import java.net.URI;
import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.Callable;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.Assumptions;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import silomesh.SaveStore.Save;

/** What the store does while a statement waits in the database: for a lock, or for a standby. */
final class JdbcWaitsTest {
    private static final Scope ANN = Scope.player("ann");
    private static final int WAIT_SECONDS = 1;

    private static Process databases;
    private static URI postgres;
    private static URI pgbouncer;
    private static URI mariadb;
    private static URI mysql;

    @BeforeAll
    static void startDatabases() throws Exception {
        databases = new ProcessBuilder("node", "../../dist/test/backends/sql/databases-process.js")
                .redirectError(ProcessBuilder.Redirect.INHERIT)
                .start();
        String line = databases.inputReader().readLine();
        Assumptions.assumeFalse(line.startsWith("service missing"), line);
        String[] urls = line.split(" ");
        postgres = URI.create(urls[0]);
        pgbouncer = URI.create(urls[1]);
        mariadb = URI.create(urls[2]);
        mysql = URI.create(urls[3]);
    }

    @AfterAll
    static void stopDatabases() throws Exception {
        databases.getOutputStream().close();
        databases.waitFor();
    }

    @Test
    void aLockOnPostgresLeavesNothingWaiting() throws Exception {
        String waiting = "SELECT count(*) FROM pg_locks WHERE NOT granted";
        for (URI server : List.of(postgres, pgbouncer)) {
            // This PgBouncer does not keep prepared statements.
            Callable<Connection> connector = connector(server, "?prepareThreshold=0");
            for (String lock : List.of("BEGIN; LOCK TABLE locked", "BEGIN; SELECT FROM locked FOR UPDATE")) {
                checkLock(connector, connector(postgres, ""), "locked", lock, "ROLLBACK", waiting);
            }
        }
    }

    @Test
    void aLockOnMariadbOrMysqlLeavesNothingWaiting() throws Exception {
        String waiting = "SELECT count(*) FROM information_schema.processlist WHERE info LIKE 'UPDATE%'";
        for (URI server : List.of(mariadb, mysql)) {
            Callable<Connection> admin = connector(server, "?allowMultiQueries=true");
            try (Connection connection = admin.call()) {
                connection.createStatement().execute("CREATE DATABASE locks");
            }
            Callable<Connection> connector = connector(server, "");
            checkLock(connector, admin, "locks.saves", "LOCK TABLES locks.saves READ", "UNLOCK TABLES", waiting);
            checkLock(connector, admin, "locks.saves", "LOCK TABLES locks.saves WRITE", "UNLOCK TABLES", waiting);
            checkLock(connector, admin, "locks.saves", "BEGIN; SELECT 1 FROM locks.saves FOR UPDATE", "ROLLBACK", waiting);
        }
    }

    @Test
    void aPooledConnectionKeepsItsOwnLimits() throws Exception {
        for (URI server : List.of(mariadb, mysql)) {
            try (Connection pooled = connector(server, "").call()) {
                Statement plugin = pooled.createStatement();
                plugin.execute("CREATE DATABASE pooled");
                plugin.execute("SET lock_wait_timeout = 77, innodb_lock_wait_timeout = 33");
                assertTrue(new JdbcStore(() -> lent(pooled), false, "pooled.saves", true).write(ANN, save("first"), null));
                assertThrows(SQLException.class, () -> new JdbcStore(() -> lent(pooled), false, "pooled.missing", false).read(ANN));
                assertEquals(77, number(plugin, "SELECT @@lock_wait_timeout"));
                assertEquals(33, number(plugin, "SELECT @@innodb_lock_wait_timeout"));
            }
        }
    }

    @Test
    void aWriteWhoseWaitForTheStandbyIsCancelledFails() throws Exception {
        SaveStore local = new JdbcStore(connector(postgres, ""), true, "replicated", true);
        local.read(ANN);
        String synchronous = "?options=-c%20synchronous_commit=on%20-c%20client_min_messages=error";
        SaveStore store = new JdbcStore(connector(postgres, synchronous), true, "replicated", false, WAIT_SECONDS);
        String replaces = null;
        for (String revision : List.of("first", "second")) {
            String expected = replaces;
            SQLException failure = assertThrows(SQLException.class, () -> store.write(ANN, save(revision), expected));
            assertTrue(failure.getMessage().contains("synchronous standby"), failure.getMessage());
            assertEquals(revision, local.read(ANN).orElseThrow().revision(), "although the primary shows it");
            replaces = revision;
        }
    }

    @Test
    void theStoreNeverEndsAWaitForASemiSynchronousReplica() throws Exception {
        for (Map.Entry<URI, String> each : Map.of(mariadb, "master", mysql, "source").entrySet()) {
            Callable<Connection> connector = connector(each.getKey(), "");
            String enable = "SET GLOBAL rpl_semi_sync_" + each.getValue() + "_enabled = ";
            try (Connection connection = connector.call()) {
                Statement admin = connection.createStatement();
                admin.execute("CREATE DATABASE replicated");
                SaveStore store = new JdbcStore(connector, true, "replicated.saves", true, WAIT_SECONDS);
                store.read(ANN);
                admin.execute(enable + 1);
                FutureTask<Boolean> write = new FutureTask<>(() -> store.write(ANN, save("first"), null));
                try {
                    new Thread(write).start();
                    assertThrows(TimeoutException.class, () -> write.get(2 * WAIT_SECONDS, TimeUnit.SECONDS));
                } finally {
                    admin.execute(enable + 0);
                }
                assertTrue(write.get());
            }
        }
    }

    private static void checkLock(
            Callable<Connection> connector, Callable<Connection> ofAdmin, String table, String lock, String unlock, String waiting)
            throws Exception {
        SaveStore store = new JdbcStore(connector, true, table, true, WAIT_SECONDS);
        store.write(ANN, save("first"), null);
        try (Connection locker = ofAdmin.call(); Connection watcher = ofAdmin.call()) {
            locker.createStatement().execute(lock);
            assertThrows(SQLException.class, () -> store.write(ANN, save("lost"), "first"));
            assertEquals(0, number(watcher.createStatement(), waiting), lock);
            locker.createStatement().execute(unlock);
        }
        assertTrue(store.write(ANN, save("first"), "first"));
    }

    private static Callable<Connection> connector(URI server, String parameters) {
        String[] login = (server.getUserInfo() + ":").split(":", -1);
        Properties properties = new Properties();
        properties.putAll(Map.of("user", login[0], "password", login[1]));
        String driver = server.getScheme().replace("postgres", "postgresql");
        String place = server.getHost() + ":" + server.getPort() + "/" + server.getPath().replace("/", "");
        return new JdbcUrl("jdbc:" + driver + "://" + place + parameters, properties);
    }

    /** Closing the result leaves the connection open, as in a pool. */
    static Connection lent(Connection pooled) {
        return (Connection) Proxy.newProxyInstance(
                ClassLoader.getSystemClassLoader(), new Class<?>[] {Connection.class}, (proxy, method, arguments) -> {
            try {
                return method.getName().equals("close") ? null : method.invoke(pooled, arguments);
            } catch (InvocationTargetException failure) {
                throw failure.getCause();
            }
        });
    }

    private static int number(Statement statement, String sql) throws SQLException {
        try (ResultSet row = statement.executeQuery(sql)) {
            row.next();
            return row.getInt(1);
        }
    }

    private static Save save(String revision) {
        return new Save(new byte[] {1}, null, revision);
    }
}
