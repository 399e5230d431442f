import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import silomesh.ConsistencyLevel;
import silomesh.Item;
import silomesh.MeshEvent;
import silomesh.ServerIdentity;
import silomesh.SiloMeshClient;
import silomesh.SiloMeshException;
import silomesh.Storage;
import silomesh.Subscription;
import silomesh.SyncEvent;
import silomesh.SyncEventType;
import silomesh.TickExecutor;

/** Runs against a node behind a proxy that loses the first answer to every numbered request and to every poll. */
public final class ClientTest {
    static final Duration PATIENCE = Duration.ofMinutes(2);
    static final TickExecutor GAME = new TickExecutor();
    private static final Item COAL = Item.of("coal");

    private static URI url;
    private static Path tokenFile;
    private static SiloMeshClient mesh;

    private ClientTest() {}

    public static void main(String[] arguments) throws Exception {
        url = URI.create(arguments[0]);
        tokenFile = Path.of(arguments[1]);
        mesh = new SiloMeshClient(url, tokenFile, "test", GAME);
        connecting();
        callsOfOneTick();
        items();
        history();
        provider();
        cursors();
        SessionTest.run(mesh);
        ViewTest.run(mesh);
        PlanTest.run(mesh, new SiloMeshClient(url, tokenFile, "configured", GAME));
        HostTest.run(url, tokenFile);
        restarting();
    }

    private static void connecting() throws Exception {
        check("a call before connect", codeOf(mesh.getState("a")), "NOT_CONNECTED");
        check("another identity", codeOf(mesh.connect(new ServerIdentity("b", "test", "", 0))), "CONFIG_INVALID");
        Path wrong = Files.writeString(tokenFile.resolveSibling("wrong.token"), "wrong");
        check("a wrong token", codeOf(new SiloMeshClient(url, wrong, "x", GAME).connect()), "UNAUTHENTICATED");
        await(mesh.connect(new ServerIdentity("a", "test", "localhost", 25565)));
        check("connected", mesh.isConnected(), true);
    }

    private static void callsOfOneTick() throws Exception {
        Storage vault = mesh.storage("vault");
        List<Long> answers = new ArrayList<>();
        for (int call = 1; call <= 5_000; call++) {
            vault.deposit(COAL, call).thenAccept(answers::add);
        }
        CompletableFuture<Long> refused = vault.deposit(COAL, -1);
        CompletableFuture<Thread> thread = vault.take(COAL, 500).thenApply(taken -> Thread.currentThread());
        check("each call takes effect once", await(vault.quantity(COAL)), 5_000L * 5_001 / 2 - 500);
        check("answers come in order", List.of(answers.size(), answers.get(4_321)), List.of(5_000, 4_322L));
        check("on the game's thread", await(thread), Thread.currentThread());
        check("a bad call fails alone", codeOf(refused), "INVALID_ARGUMENT");
        check("a level", await(mesh.reached(ConsistencyLevel.STRONG, Duration.ofSeconds(30))), null);
        check("an oversized call too", codeOf(vault.deposit(Item.of("x".repeat(5_000_000)), 1)), "TOO_LARGE");
    }

    private static void items() throws Exception {
        Storage chest = mesh.storage("Bob's \"chest\" 世界");
        Map<String, Object> data = Map.of("name", "Größe 🗡\n", "damage", 5L, "speed", Map.of("$float", 0.5));
        chest.deposit(Item.of("sword", data), Long.MAX_VALUE - 2);
        chest.insert(Item.ofBytes("box", new byte[] {0, -1}), 2);
        Storage.Page page = await(chest.list(null, 1, null));
        check("typed data", page.entries().get(0).item().components(), data);
        check("an exact quantity", page.entries().get(0).quantity(), Long.MAX_VALUE - 2);
        Item box = await(chest.list(null, 1, page.next())).entries().get(0).item();
        check("opaque bytes", Arrays.toString(box.bytes()), "[0, -1]");
        chest.batch(List.of(new Storage.Change(box, -2), new Storage.Change(COAL, 1)));
        check("a batch", await(chest.totals()), new Storage.Totals(Long.MAX_VALUE - 1, 2, Long.MAX_VALUE));
    }

    private static void history() throws Exception {
        Storage chest = mesh.storage("history");
        chest.by("ann").deposit(COAL, 5);
        chest.by("eve").batch(List.of(new Storage.Change(COAL, -9)));
        await(chest.by("bob").take(COAL, 2));
        Storage.History history = await(chest.history(10, null));
        check("who moved what",
                List.of(history.moves().stream().map(move -> move.by() + " " + move.amount()).toList(),
                        history.isComplete()),
                List.of(List.of("ann 5", "bob -2"), true));
    }

    private static void provider() throws Exception {
        CompletableFuture<SyncEvent> received = new CompletableFuture<>();
        UUID entity = UUID.randomUUID();
        mesh.subscribe(received::complete);
        mesh.publish(SyncEvent.draft(SyncEventType.ANCHOR_DELETED, entity, "anchor", new byte[] {7}));
        SyncEvent event = await(received);
        check("an event",
                List.of(event.entityId(), event.origin().serverId(), event.payload()[0]),
                List.of(entity, "a", (byte) 7));
        mesh.incrementCounter("n", 5);
        check("a counter", await(mesh.incrementCounter("n", -7)), -2L);
        mesh.setState("motd", new byte[] {1}, Duration.ofHours(1));
        check("state", Arrays.toString(await(mesh.getState("motd"))), "[1]");
        mesh.setState("motd", null, null);
        check("removed state", await(mesh.getState("motd")), null);

        CompletableFuture<Long> write = await(mesh.executeAtomic("k", () -> mesh.incrementCounter("n", 1), PATIENCE));
        check("writes under a lock end before it", write.getNow(null), -1L);
        CompletableFuture<String> nested =
                mesh.withLock("k", PATIENCE, lock -> mesh.executeAtomic("k", () -> "", Duration.ofMillis(200)));
        check("a held lock", codeOf(nested), "LOCK_TIMEOUT");
        check("a failed operation frees it", await(mesh.executeAtomic("k", () -> "free", PATIENCE)), "free");
        Map<String, ?> anchor = Map.of("storage", "vault", "world", "w", "position", Map.of("x", 1, "y", 2, "z", 3));
        check("an anchor is created once", await(mesh.call("anchors.create", anchor)).containsKey("entity"), true);
    }

    private static void cursors() throws Exception {
        CompletableFuture<MeshEvent> first = new CompletableFuture<>();
        Subscription before = mesh.listen(List.of("STORAGE_DEPOSIT"), null, first::complete);
        mesh.storage("events").deposit(COAL, 1);
        await(first);
        before.close();
        await(mesh.storage("events").deposit(COAL, 2));
        CompletableFuture<MeshEvent> missed = new CompletableFuture<>();
        mesh.listen(List.of("STORAGE_DEPOSIT"), before.cursor(), missed::complete);
        check("a saved cursor resumes",
                List.of(await(missed).item().id(), await(missed).amount()), List.of("minecraft:coal", 2L));
    }

    private static void restarting() throws Exception {
        CompletableFuture<Long> last = mesh.incrementCounter("restart", 1);
        await(mesh.disconnect());
        check("disconnect sends what is waiting", List.of(last.getNow(null), mesh.isConnected()), List.of(1L, false));
        mesh = new SiloMeshClient(url, tokenFile, "test", GAME);
        await(mesh.connect());
        check("a restarted client continues its numbers", await(mesh.incrementCounter("restart", 1)), 2L);
    }

    static <T> T await(CompletableFuture<T> future) throws Exception {
        mesh.flush();
        return GAME.await(future, PATIENCE);
    }

    static String codeOf(CompletableFuture<?> future) throws Exception {
        try {
            return "succeeded with " + await(future);
        } catch (ExecutionException failure) {
            return ((SiloMeshException) failure.getCause()).code();
        }
    }

    static void check(String name, Object found, Object expected) {
        System.out.println(
                Objects.equals(found, expected) ? "ok " + name : name + ": " + found + " instead of " + expected);
    }
}
