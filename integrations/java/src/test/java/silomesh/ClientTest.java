package silomesh;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;

/** Connecting, calls, items and events. */
final class ClientTest extends NodeFixture {
    private static final Item COAL = Item.of("coal");

    @Test
    void connecting() throws Exception {
        mesh.close();
        mesh = new SiloMeshClient(url, tokenFile, "test", GAME);
        assertEquals("NOT_CONNECTED", codeOf(mesh.getState("a")), "a call before connect");
        assertEquals("CONFIG_INVALID", codeOf(mesh.connect(new ServerIdentity("b", "test", "", 0))),
                "another identity");
        Path wrong = Files.writeString(tokenFile.resolveSibling("wrong.token"), "wrong");
        assertEquals("UNAUTHENTICATED", codeOf(new SiloMeshClient(url, wrong, "x", GAME).connect()), "a wrong token");
        await(mesh.connect(new ServerIdentity("a", "test", "localhost", 25565)));
        assertTrue(mesh.isConnected(), "connected");
    }

    @Test
    void callsOfOneTick() throws Exception {
        Storage vault = mesh.storage("vault");
        List<Long> answers = new ArrayList<>();
        for (int call = 1; call <= 5_000; call++) {
            vault.deposit(COAL, call).thenAccept(answers::add);
        }
        CompletableFuture<Long> refused = vault.deposit(COAL, -1);
        CompletableFuture<Thread> thread = vault.take(COAL, 500).thenApply(taken -> Thread.currentThread());
        assertEquals(5_000L * 5_001 / 2 - 500, await(vault.quantity(COAL)), "each call takes effect once");
        assertEquals(List.of(5_000, 4_322L), List.of(answers.size(), answers.get(4_321)), "answers come in order");
        assertEquals(Thread.currentThread(), await(thread), "on the game's thread");
        assertEquals("INVALID_ARGUMENT", codeOf(refused), "a bad call fails alone");
        assertNull(await(mesh.reached(ConsistencyLevel.STRONG, Duration.ofSeconds(30))), "a level");
        assertEquals("TOO_LARGE", codeOf(vault.deposit(Item.of("x".repeat(5_000_000)), 1)), "an oversized call too");
    }

    @Test
    void items() throws Exception {
        Storage chest = mesh.storage("Bob's \"chest\" 世界");
        Map<String, Object> data = Map.of("name", "Größe 🗡\n", "damage", 5L, "speed", Map.of("$float", 0.5));
        chest.deposit(Item.of("sword", data), Long.MAX_VALUE - 2);
        chest.insert(Item.ofBytes("box", new byte[] {0, -1}), 2);
        Storage.Page page = await(chest.list(null, 1, null));
        assertEquals(data, page.entries().get(0).item().components(), "typed data");
        assertEquals(Long.MAX_VALUE - 2, page.entries().get(0).quantity(), "an exact quantity");
        Item box = await(chest.list(null, 1, page.next())).entries().get(0).item();
        assertEquals("[0, -1]", Arrays.toString(box.bytes()), "opaque bytes");
        chest.batch(List.of(new Storage.Change(box, -2), new Storage.Change(COAL, 1)));
        assertEquals(new Storage.Totals(Long.MAX_VALUE - 1, 2, Long.MAX_VALUE), await(chest.totals()), "a batch");
    }

    @Test
    void history() throws Exception {
        Storage chest = mesh.storage("history");
        chest.by("ann").deposit(COAL, 5);
        chest.by("eve").batch(List.of(new Storage.Change(COAL, -9)));
        await(chest.by("bob").take(COAL, 2));
        Storage.History history = await(chest.history(10, null));
        assertEquals(List.of(List.of("ann 5", "bob -2"), true),
                List.of(history.moves().stream().map(move -> move.by() + " " + move.amount()).toList(),
                        history.isComplete()),
                "who moved what");
        assertEquals(List.of(), await(mesh.storage("history", "w").history(10, null)).moves(), "a namesake");
    }

    @Test
    void provider() throws Exception {
        CompletableFuture<SyncEvent> received = new CompletableFuture<>();
        UUID entity = UUID.randomUUID();
        mesh.subscribe(received::complete);
        mesh.publish(SyncEvent.draft(SyncEventType.ANCHOR_DELETED, entity, "anchor", new byte[] {7}));
        SyncEvent event = await(received);
        assertEquals(List.of(entity, "a", (byte) 7),
                List.of(event.entityId(), event.origin().serverId(), event.payload()[0]), "an event");
        mesh.incrementCounter("n", 5);
        assertEquals(-2L, await(mesh.incrementCounter("n", -7)), "a counter");
        assertEquals(41L, await(mesh.incrementCounter("orders", 41, ConsistencyLevel.EVENTUAL)), "a weak addition");
        assertEquals(42L, await(mesh.incrementCounter("orders", 1)), "one key is one counter");
        mesh.setState("motd", new byte[] {1}, Duration.ofHours(1));
        assertEquals("[1]", Arrays.toString(await(mesh.getState("motd"))), "state");
        mesh.setState("motd", null, null);
        assertNull(await(mesh.getState("motd")), "removed state");

        CompletableFuture<Long> write = await(mesh.executeAtomic("k", () -> mesh.incrementCounter("n", 1), PATIENCE));
        assertEquals(-1L, write.getNow(null), "writes under a lock end before it");
        CompletableFuture<String> nested =
                mesh.withLock("k", PATIENCE, lock -> mesh.executeAtomic("k", () -> "", Duration.ofMillis(200)));
        assertEquals("LOCK_TIMEOUT", codeOf(nested), "a held lock");
        assertEquals("free", await(mesh.executeAtomic("k", () -> "free", PATIENCE)), "a failed operation frees it");
        Map<String, ?> anchor = Map.of("storage", "vault", "world", "w", "position", Map.of("x", 1, "y", 2, "z", 3));
        assertTrue(await(mesh.call("anchors.create", anchor)).containsKey("entity"), "an anchor is created once");
    }

    @Test
    void cursors() throws Exception {
        CompletableFuture<MeshEvent> first = new CompletableFuture<>();
        Subscription before = mesh.listen(List.of("STORAGE_DEPOSIT"), null, first::complete);
        mesh.storage("events").deposit(COAL, 1);
        await(first);
        before.close();
        await(mesh.storage("events").deposit(COAL, 2));
        CompletableFuture<MeshEvent> missed = new CompletableFuture<>();
        mesh.listen(List.of("STORAGE_DEPOSIT"), before.cursor(), missed::complete);
        assertEquals(List.of("minecraft:coal", 2L), List.of(await(missed).item().id(), await(missed).amount()),
                "a saved cursor resumes");
    }

    @Test
    void restarting() throws Exception {
        CompletableFuture<Long> last = mesh.incrementCounter("restart", 1);
        await(mesh.disconnect());
        assertEquals(List.of(1L, false), List.of(last.getNow(null), mesh.isConnected()),
                "disconnect sends what is waiting");
        mesh = new SiloMeshClient(url, tokenFile, "test", GAME);
        await(mesh.connect());
        assertEquals(2L, await(mesh.incrementCounter("restart", 1)), "a restarted client continues its numbers");
    }
}
