package silomesh;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;

import com.sun.net.httpserver.HttpServer;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;

/** What a client has to survive: its game's executor and listeners, a twin, a new token, and a node that hangs. */
final class HostTest extends NodeFixture {
    private static final Item COAL = Item.of("minecraft:coal");
    private static final String GREETING = "{\"sequence\":1,\"serverId\":\"a\",\"version\":\"1.0.0\",\"clusterId\":\"c\"}";

    @Test
    void refusingExecutor() throws Exception {
        AtomicBoolean isEnabled = new AtomicBoolean(true);
        CountDownLatch refused = new CountDownLatch(1);
        SiloMeshClient mesh = connect(url, tokenFile, "refusing", task -> {
            if (!isEnabled.get()) {
                refused.countDown();
                throw new IllegalStateException("the plugin is disabled");
            }
            GAME.execute(task);
        });
        autosave(mesh);
        Pocket pocket = new Pocket(Map.of(COAL.text(), 65L));
        InventorySession session = InventorySession.open(mesh, Scope.player("refusing"), null, pocket);
        await(session.ready());
        isEnabled.set(false);
        CompletableFuture<Long> first = session.storage("refusing").insert(COAL, 1);
        refused.await();
        isEnabled.set(true);
        assertEquals(1L, await(first), "a refused result is offered again");
        isEnabled.set(false);
        CompletableFuture<Long> last = session.storage("refusing").insert(COAL, 64);
        CloseReport report = mesh.close(PATIENCE);
        assertEquals(List.of(64L, true, new CloseReport(List.of(), List.of())),
                List.of(last.getNow(0L), pocket.stamp.contains("closed"), report),
                "close sends, completes and closes what is left");
    }

    @Test
    void failingListener() throws Exception {
        try (SiloMeshClient mesh = connect(url, tokenFile, "listening", GAME)) {
            AtomicInteger failures = new AtomicInteger();
            CompletableFuture<Void> second = new CompletableFuture<>();
            mesh.listen(List.of("custom:fails", "custom:follows"), null, event -> {
                if (event.type().equals("custom:fails")) {
                    throw new AssertionError("a listener fails on purpose, for time " + failures.incrementAndGet());
                }
                second.complete(null);
            });
            for (String type : List.of("custom:fails", "custom:follows")) {
                Map<String, String> event = Map.of("type", type, "entityType", "a", "entityId", "b");
                await(mesh.call("events.publish", Map.of("events", List.of(event))));
            }
            await(second);
            assertEquals(1, failures.get(), "an event whose listener throws an Error comes once");
        }
    }

    @Test
    void twins() throws Exception {
        try (SiloMeshClient older = connect(url, tokenFile, "twin", GAME);
                SiloMeshClient newer = connect(url, tokenFile, "twin", GAME)) {
            await(newer.storage("twin").deposit(COAL, 1));
            // The proxy loses the first refusal, after which the client cannot know the outcome.
            assertEquals(List.of("OUTCOME_UNKNOWN", 1L),
                    List.of(codeOf(older.storage("twin").deposit(COAL, 1)),
                            await(newer.storage("twin").quantity(COAL))),
                    "the older of two clients is fenced");
            assertFalse(older.isConnected(), "and then knows that it is not connected");
            await(older.connect());
            assertEquals(List.of(true, "succeeded with 1"),
                    List.of(older.isConnected(), codeOf(older.storage("twin").deposit(COAL, 1))),
                    "until it takes its name back");
        }
    }

    /** The stand-in checks the token, answers greetings and claims, and leaves everything else unanswered. */
    @Test
    void hangingNode() throws Exception {
        Path token = Files.writeString(tokenFile.resolveSibling("changing.token"), "old");
        AtomicReference<String> accepted = new AtomicReference<>("Bearer old");
        CountDownLatch refused = new CountDownLatch(1);
        CountDownLatch arrived = new CountDownLatch(1);
        HttpServer server = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        server.createContext("/", exchange -> {
            String body = new String(exchange.getRequestBody().readAllBytes(), StandardCharsets.UTF_8);
            if (!accepted.get().equals(exchange.getRequestHeaders().getFirst("Authorization"))) {
                exchange.sendResponseHeaders(401, -1);
                refused.countDown();
            } else if (exchange.getRequestURI().getPath().equals("/v1/client")) {
                byte[] answer = GREETING.getBytes(StandardCharsets.UTF_8);
                exchange.sendResponseHeaders(200, answer.length);
                exchange.getResponseBody().write(answer);
                exchange.close();
            } else if (body.contains("deposit")) {
                arrived.countDown();
            }
        });
        server.start();
        Set<Thread> before = clientThreads();
        URI address = URI.create("http://127.0.0.1:" + server.getAddress().getPort());
        SiloMeshClient mesh = connect(address, token, "hanging", GAME);
        accepted.set("Bearer new");
        CompletableFuture<Long> sent = mesh.storage("vault").deposit(COAL, 1);
        refused.await();
        Files.writeString(token, "new");
        arrived.await();
        assertFalse(sent.isDone(), "a call waits for a changed token");

        CompletableFuture<Long> unsent = mesh.storage("vault").deposit(COAL, 2);
        CompletableFuture<String> locked = mesh.executeAtomic("k", () -> "", PATIENCE);
        mesh.subscribe(event -> {});
        CloseReport report = mesh.close(Duration.ofMillis(100));
        assertEquals(List.of("OUTCOME_UNKNOWN", "NOT_CONNECTED", "NOT_CONNECTED", 1, 1),
                List.of(codeOf(sent), codeOf(unsent), codeOf(locked),
                        report.unknown().size(), report.unsent().size()),
                "close ends every call and says which are unknown");
        Set<Thread> left = clientThreads();
        left.removeIf(thread -> before.contains(thread) || thread.getName().endsWith("abort"));
        assertEquals(Set.of(), left, "and every thread");
        server.stop(0);
    }

    private Set<Thread> clientThreads() {
        return Thread.getAllStackTraces().keySet().stream()
                .filter(thread -> thread.getName().startsWith("silo-mesh"))
                .collect(Collectors.toSet());
    }

    private SiloMeshClient connect(URI node, Path token, String name, Executor game) throws Exception {
        SiloMeshClient mesh = new SiloMeshClient(node, token, name, game);
        await(mesh.connect());
        return mesh;
    }
}
