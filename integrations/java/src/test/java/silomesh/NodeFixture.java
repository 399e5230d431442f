package silomesh;

import static org.junit.jupiter.api.Assertions.assertNotNull;

import java.net.URI;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/**
 * Gives each test class a new node, and each test a connected client. A proxy between them loses the first answer to
 * every numbered request and to every poll.
 */
@Timeout(value = 5, unit = TimeUnit.MINUTES)
public abstract class NodeFixture {
    static final Duration PATIENCE = Duration.ofMinutes(2);
    static final TickExecutor GAME = new TickExecutor();

    static URI url;
    static Path tokenFile;
    private static Process node;

    protected SiloMeshClient mesh;

    @BeforeAll
    static void startNode(@TempDir Path directory) throws Exception {
        node = new ProcessBuilder("node", "../../dist/scripts/java-test-node.js", directory.toString())
                .redirectError(ProcessBuilder.Redirect.INHERIT)
                .start();
        String line = node.inputReader().readLine();
        assertNotNull(line, "the node has not started: run `npm ci` in the root of the repository");
        url = URI.create(line);
        tokenFile = directory.resolve("game-api.token");
    }

    @AfterAll
    static void stopNode() throws Exception {
        node.getOutputStream().close();
        node.waitFor();
    }

    @BeforeEach
    void connectClient() throws Exception {
        mesh = new SiloMeshClient(url, tokenFile, "test", GAME);
        await(mesh.connect(new ServerIdentity("a", "test", "localhost", 25565)));
        autosave(mesh);
    }

    @AfterEach
    void closeClient() {
        mesh.close();
    }

    /** Reports an autosave that is on disk at once, except for these scopes. */
    protected static CompletableFuture<Void> autosave(SiloMeshClient client, Scope... missed) {
        return client.autosave(() -> CompletableFuture.completedFuture(List.of(missed)));
    }

    /** Starts or stops a second server, or describes the saves; see scripts/java-test-node.ts. */
    static String command(String line) throws Exception {
        node.outputWriter().append(line).append('\n').flush();
        return node.inputReader().readLine();
    }

    protected <T> T await(CompletableFuture<T> future) throws Exception {
        mesh.flush();
        return GAME.await(future, PATIENCE);
    }

    /** Ticks until the condition holds. The timeout of the test ends a wait in vain. */
    protected void until(Callable<Boolean> isSo) throws Exception {
        while (!isSo.call()) {
            GAME.runPending();
            Thread.sleep(20);
        }
    }

    /** A provisional withdrawal can count on an unsaved insertion, which does not confirm it and can still be undone. */
    static CompletableFuture<?> withdrawProvisionally(SiloMeshClient client, String storage, Item item, long amount) {
        return client.call("withdraw", Map.of("storage", storage, "item", item, "amount", amount, "mode", "optimistic"));
    }

    String codeOf(CompletableFuture<?> future) throws Exception {
        try {
            return "succeeded with " + await(future);
        } catch (ExecutionException failure) {
            return ((SiloMeshException) failure.getCause()).code();
        }
    }
}
