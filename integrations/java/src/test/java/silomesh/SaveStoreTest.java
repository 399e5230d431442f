package silomesh;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.SQLException;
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
import org.junit.jupiter.api.Assumptions;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import silomesh.SaveStore.Save;

final class SaveStoreTest {
    private static final byte[] STATE = {0, -1, '\'', '\\'};
    private static final int RIVALS = 4;

    @Test
    void noFailureRepeatsThePasswordInAUrl() {
        for (String start : List.of("jdbc:missing://127.0.0.1/game", "jdbc:mariadb:game")) {
            SaveStore store = SaveStore.jdbc(start + "?password=sesame", new Properties(), "players");
            Throwable failure = assertThrows(Exception.class, () -> store.read(Scope.player("ann")));
            for (; failure != null; failure = failure.getCause()) {
                assertFalse(failure.toString().contains("sesame"), failure.toString());
            }
        }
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
                check(SaveStore.jdbc(url, properties, schema + ".players"));
            } finally {
                admin.createStatement().execute("DROP TABLE IF EXISTS " + schema + ".players");
                admin.createStatement().execute("DROP SCHEMA " + schema);
            }
        }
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
