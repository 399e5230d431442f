package silomesh;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.URI;
import java.net.URL;
import java.net.URLClassLoader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Properties;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeoutException;
import java.util.logging.Handler;
import java.util.logging.Level;
import java.util.logging.LogRecord;
import java.util.logging.Logger;
import java.util.logging.SimpleFormatter;
import java.util.logging.StreamHandler;
import javax.tools.ToolProvider;
import org.junit.jupiter.api.Assumptions;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.postgresql.ds.PGSimpleDataSource;
import silomesh.SaveStore.Save;

final class SaveStoreTest {
    private static final byte[] STATE = {0, -1, '\'', '\\'};
    private static final int RIVALS = 4;
    private static final Scope ANN = Scope.player("ann");

    @Test
    void noPasswordReachesAFailureOrADriversLog() {
        List<String> said = new ArrayList<>();
        Logger ofDriver = Logger.getLogger("org.postgresql");
        Handler collector = new StreamHandler() {
            @Override
            public void publish(LogRecord entry) {
                said.add(new SimpleFormatter().format(entry));
            }
        };
        ofDriver.setLevel(Level.ALL);
        ofDriver.addHandler(collector);
        for (String url : List.of(
                "jdbc:missing://127.0.0.1/game?password=sesame",
                "jdbc:mariadb:game?password=sesame",
                "jdbc:mariadb://ann:sesame@127.0.0.1/game",
                "jdbc:postgresql://127.0.0.1?user=ann&password=sesame&ssl=false",
                "jdbc:postgresql://127.0.0.1/game?password=sesame%",
                "jdbc:postgresql://127.0.0.1/game/?user=ann&pwd=sesame",
                "jdbc:postgresql://127.0.0.1/game/?password=open&sesame",
                "jdbc:postgresql://127.0.0.1/game/password=sesame",
                "jdbc:postgresql://ann:sesame@127.0.0.1/game")) {
            SaveStore store = SaveStore.jdbc(url, new Properties(), "players");
            Throwable failure = assertThrows(SQLException.class, () -> store.read(ANN));
            for (; failure != null; failure = failure.getCause()) {
                said.add(failure.toString());
            }
        }
        ofDriver.removeHandler(collector);
        ofDriver.setLevel(null);
        assertTrue(said.stream().anyMatch(line -> line.contains("JDBC URL")), "the driver has logged a URL");
        assertEquals(List.of(), said.stream().filter(line -> line.contains("sesame")).toList());
    }

    @Test
    void aConnectionAttemptHasATimeLimit() throws Exception {
        try (ServerSocket silent = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
            // A DataSource has no limit of its own.
            PGSimpleDataSource database = new PGSimpleDataSource();
            database.setUrl("jdbc:postgresql://127.0.0.1:" + silent.getLocalPort() + "/game?sslmode=disable");
            assertThrows(TimeoutException.class, () -> SaveStore.jdbc(database, "players").read(ANN));
        }
    }

    @Test
    void aDriverInThePluginsJarIsFound(@TempDir Path plugin) throws Exception {
        Path source = Files.writeString(plugin.resolve("Plugin.java"), """
                public class Plugin extends org.postgresql.Driver implements java.util.concurrent.Callable<Object> {
                    public boolean acceptsURL(String url) { return url.startsWith("jdbc:plugin:"); }
                    public java.sql.Connection connect(String url, java.util.Properties given) throws java.sql.SQLException {
                        throw new java.sql.SQLException(url + " " + given.get("password").equals("a&b"));
                    }
                    public Object call() { return silomesh.SaveStore.jdbc("jdbc:plugin:x?password=a%26b", null, "players"); }
                }""");
        assertEquals(0, ToolProvider.getSystemJavaCompiler().run(null, null, null, source.toString()));
        Files.writeString(Files.createDirectories(plugin.resolve("META-INF/services")).resolve("java.sql.Driver"), "Plugin");
        try (URLClassLoader loader = new URLClassLoader(new URL[] {plugin.toUri().toURL()}, getClass().getClassLoader())) {
            SaveStore store = (SaveStore) ((Callable<?>) loader.loadClass("Plugin").getConstructor().newInstance()).call();
            assertTrue(assertThrows(SQLException.class, () -> store.read(ANN)).getMessage().endsWith(" true"));
        }
    }

    @Test
    void aMissingFolderIsNotTakenForNewPlayers(@TempDir Path parent) throws Exception {
        Path folder = parent.resolve("players");
        assertThrows(IOException.class, () -> SaveStore.folder(folder, false).read(ANN));
        SaveStore store = SaveStore.folder(folder);
        assertTrue(store.write(ANN, new Save(STATE, null, "first"), null));
        Files.move(folder, parent.resolve("away"));
        assertThrows(IOException.class, () -> store.read(ANN));
        assertThrows(IOException.class, () -> store.write(ANN, new Save(STATE, null, "second"), "first"));
        Files.move(parent.resolve("away"), folder);
        assertEquals("first", store.read(ANN).orElseThrow().revision());
    }

    @Test
    void folder(@TempDir Path folder) throws Exception {
        SaveStore store = SaveStore.folder(folder.resolve("players"));
        check(store);
        Path file = folder.resolve("players/player-ann.save");
        byte[] whole = Files.readAllBytes(file);
        for (int length : new int[] {0, 7, whole.length - 1, whole.length + 1}) {
            Files.write(file, Arrays.copyOf(whole, length));
            assertEquals("SAVE_DAMAGED", assertThrows(SiloMeshException.class, () -> store.read(Scope.player("ann"))).code());
        }
    }

    @Test
    void aFrozenWriterHoldsUpNobodyAndCannotFinish(@TempDir Path folder) throws Exception {
        Path frozen = Files.createFile(Files.createDirectory(folder.resolve("player-ann.attempts")).resolve("frozen"));
        assertTrue(SaveStore.folder(folder).write(Scope.player("ann"), new Save(STATE, null, "new"), null));
        assertFalse(Files.exists(frozen));
    }

    @Test
    void postgres() throws Exception {
        checkDatabase("postgresql", "SILO_TEST_POSTGRES", "postgres://postgres@127.0.0.1:5432/postgres");
    }

    @Test
    void mariadb() throws Exception {
        checkDatabase("mariadb", "SILO_TEST_MARIADB", "mariadb://root@127.0.0.1:3306");
    }

    private static void checkDatabase(String driver, String variable, String fallback) throws Exception {
        URI server = URI.create(System.getenv().getOrDefault(variable, fallback));
        String url = "jdbc:" + driver + "://" + server.getHost() + ":" + server.getPort() + server.getPath();
        String[] login = (server.getUserInfo() + ":").split(":", -1);
        Properties properties = new Properties();
        properties.putAll(Map.of("user", login[0], "password", login[1]));
        String schema = "silo_" + UUID.randomUUID().toString().replace("-", "");
        try (Connection admin = connect(url, properties)) {
            admin.createStatement().execute("CREATE SCHEMA " + schema);
            try {
                String table = schema + ".players";
                assertThrows(SQLException.class, () -> SaveStore.jdbc(url, properties, table, false).read(ANN));
                SaveStore store = SaveStore.jdbc(url, properties, table);
                check(store);
                checkFailover(url, properties, table);
                checkRestore(store, admin.createStatement(), table);
                checkStrayPassword(url, properties, table);
                if (driver.equals("mariadb")) {
                    String ofMysql = url.replace("mariadb", "mysql") + "?permitMysqlScheme";
                    assertEquals(Optional.empty(), SaveStore.jdbc(ofMysql, properties, table).read(Scope.player("nobody")));
                }
            } finally {
                admin.createStatement().execute("DROP TABLE IF EXISTS " + schema + ".players");
                admin.createStatement().execute("DROP SCHEMA " + schema);
            }
        }
    }

    /** The database takes the password for a part of its own name, which its refusal quotes. */
    private static void checkStrayPassword(String url, Properties properties, String table) {
        SaveStore store = SaveStore.jdbc(url.replaceFirst("(:\\d+).*", "$1/game,password=sesame"), properties, table);
        Throwable failure = assertThrows(SQLException.class, () -> store.read(ANN));
        assertTrue(failure.getMessage().contains("game,password=***"), failure.getMessage());
        for (; failure != null; failure = failure.getCause()) {
            assertFalse(failure.toString().contains("sesame"), failure.toString());
        }
    }

    /** The pool lends its one connection for as long as that is open, and the first one is read-only. */
    private static void checkFailover(String url, Properties properties, String table) throws Exception {
        Connection[] pooled = {DriverManager.getConnection(url, properties)};
        pooled[0].createStatement()
                .execute("SET SESSION " + (url.contains("postgres") ? "CHARACTERISTICS AS " : "") + "TRANSACTION READ ONLY");
        SaveStore store = new JdbcStore(() -> {
            if (pooled[0].isClosed()) {
                pooled[0] = DriverManager.getConnection(url, properties);
            }
            return JdbcWaitsTest.lent(pooled[0]);
        }, false, table, false);
        String revision = store.read(ANN).orElseThrow().revision();
        assertThrows(SQLException.class, () -> store.write(ANN, new Save(STATE, null, "moved"), revision));
        assertTrue(store.write(ANN, new Save(STATE, null, "moved"), revision));
        pooled[0].close();
    }

    /** These are the steps of {@code pg_restore --clean}. */
    private static void checkRestore(SaveStore store, Statement admin, String table) throws Exception {
        admin.execute("CREATE TABLE " + table + "_copy AS SELECT * FROM " + table + " WHERE 1 = 0");
        admin.execute("DROP TABLE " + table);
        assertThrows(SQLException.class, () -> store.read(ANN));
        admin.execute("CREATE TABLE " + table + " AS SELECT * FROM " + table + "_copy");
        admin.execute("DROP TABLE " + table + "_copy");
        assertThrows(SQLException.class, () -> store.read(ANN));
        assertThrows(SQLException.class, () -> store.write(ANN, new Save(STATE, null, "new"), null));
        admin.execute("ALTER TABLE " + table + " ADD PRIMARY KEY (scope)");
        assertEquals(Optional.empty(), store.read(ANN));
    }

    private static Connection connect(String url, Properties properties) {
        try {
            return DriverManager.getConnection(url, properties);
        } catch (SQLException away) {
            return Assumptions.abort("service missing: " + away.getMessage());
        }
    }

    private static void check(SaveStore store) throws Exception {
        for (String id : List.of("ann", "Ann", "ann ", "a/b", "石".repeat(100) + "1", "石".repeat(100) + "2")) {
            Scope scope = Scope.player(id);
            race(store, scope, race(store, scope, null));
            assertArrayEquals(STATE, store.read(scope).orElseThrow().state());
        }
        assertFalse(store.write(Scope.world("ann"), new Save(STATE, null, "new"), "absent"));
        assertTrue(store.read(Scope.world("ann")).isEmpty());
    }

    /** Has several writers replace one revision at once, and returns that of the only winner. */
    private static String race(SaveStore store, Scope scope, String replaces) throws Exception {
        Callable<Optional<String>> write = () -> {
            Save save = new Save(STATE, null, UUID.randomUUID().toString());
            return store.write(scope, save, replaces) ? Optional.of(save.revision()) : Optional.empty();
        };
        ExecutorService threads = Executors.newFixedThreadPool(RIVALS);
        List<Future<Optional<String>>> results = threads.invokeAll(Collections.nCopies(RIVALS, write));
        threads.shutdown();
        List<String> winners = new ArrayList<>();
        for (Future<Optional<String>> result : results) {
            result.get().ifPresent(winners::add);
        }
        assertEquals(List.of(store.read(scope).orElseThrow().revision()), winners);
        return winners.get(0);
    }
}
