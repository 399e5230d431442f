package silomesh;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static silomesh.Purse.GEM;

import java.sql.SQLException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import org.junit.jupiter.api.Test;

/** Sessions whose unsaved insertions nobody else can take. */
final class WithholdingTest extends NodeFixture {
    private final String id = UUID.randomUUID().toString();
    private final Map<Scope, FaultyStore> rows = new ConcurrentHashMap<>();

    /** Writes wait for it. */
    private volatile CompletableFuture<Void> writable = CompletableFuture.completedFuture(null);

    /** Its column holds at most 100 gems. */
    private final SaveStore store = new SaveStore() {
        @Override
        public Optional<Save> read(Scope scope) throws Exception {
            return rowOf(scope).read(scope);
        }

        @Override
        public boolean write(Scope scope, Save save, String replaces) throws Exception {
            writable.get();
            if (save.state() != null && save.state().length > 0 && save.state()[0] > 100) {
                throw new SQLException("value too long", "22001");
            }
            return rowOf(scope).write(scope, save, replaces);
        }
    };

    @Test
    void aWaitingTakeHoldsUpOnlyItsOwnCaller() throws Exception {
        InventorySession ann = logIn("ann", new Purse());
        InventorySession bob = logIn("bob", new Purse());
        writable = new CompletableFuture<>();
        await(ann.storage(id).insert(GEM, 10));
        CompletableFuture<Map<String, Object>> taken =
                mesh.call("take", Map.of("storage", id, "item", GEM, "amount", "4", "timeoutMs", 30_000));
        CompletableFuture<Long> behind = mesh.storage(id).quantity(GEM);
        CompletableFuture<Void> flushed = mesh.reached(ConsistencyLevel.LOCAL, Duration.ofMinutes(1));
        assertEquals(1, await(bob.storage(id + "-own").insert(GEM, 1)));
        assertEquals(List.of(false, false, false), List.of(taken.isDone(), behind.isDone(), flushed.isDone()));
        writable.complete(null);
        assertEquals(List.of("4", 6L), List.of(await(taken).get("amount"), await(behind)));
        await(flushed);
    }

    @Test
    void aTakeOfTheSameTickGetsAFreshInsertion() throws Exception {
        InventorySession ann = logIn("ann", new Purse());
        InventorySession bob = logIn("bob", new Purse());
        // The proxy delays every answer, so the second for which a session's take waits might not suffice.
        ann.storage(id).insert(GEM, 10);
        CompletableFuture<Map<String, Object>> taken =
                mesh.call("take", Map.of("storage", id, "item", GEM, "amount", "4", "timeoutMs", 30_000));
        assertEquals("4", await(taken).get("amount"));
        assertEquals(54, rowOf(scopeOf("ann")).gems());
        assertEquals(6, await(bob.storage(id).take(GEM, 10)));
    }

    @Test
    void playersWithUnsaveableStatesAreEndedAndAnOutageEndsNobody() throws Exception {
        InventorySession friend = logIn("friend", new Purse());
        List<Purse> purses = List.of(new Purse(), new Purse(), new Purse());
        InventorySession throwing = logIn("throwing", purses.get(0));
        InventorySession refused = logIn("refused", purses.get(1));
        InventorySession leaving = logIn("leaving", purses.get(2));
        InventorySession honest = logIn("honest", new Purse());
        purses.get(0).gems = 1_000;
        purses.get(1).gems = 120;
        purses.get(2).gems = 120;
        rowOf(scopeOf("honest")).mode = "down";
        for (InventorySession each : List.of(honest, throwing, refused, leaving)) {
            assertEquals(10, await(each.storage(id).insert(GEM, 10)));
        }
        leaving.close();
        Taken taken = await(friend.storage(id).takeWithReason(GEM, 40));
        assertEquals(0, taken.amount());
        assertTrue(taken.shortfall().orElseThrow().message().contains("not saved yet"));

        for (InventorySession each : List.of(throwing, refused, leaving)) {
            assertEquals("SAVE_STATE_REFUSED", codeOf(each.ended()));
        }
        until(() -> await(mesh.storage(id).quantity(GEM)) == 10);
        assertFalse(honest.ended().isDone());
        rowOf(scopeOf("honest")).mode = "up";
        await(honest.save());
        assertEquals(10, await(friend.storage(id).take(GEM, 40)));
        for (String name : List.of("throwing", "refused", "leaving")) {
            Purse next = new Purse();
            assertEquals(Map.of(), logIn(name, next).debts());
            assertEquals(64, next.gems);
        }
    }

    @Test
    void theInsertionsOfAKilledGameStayLockedUntilItsSuccessorUndoesThem() throws Exception {
        // The former game keeps a store of its own, since its writes go on in this process.
        FaultyStore before = new FaultyStore();
        InventorySession ann = InventorySession.builder(mesh, scopeOf("ann")).load(before, new Purse());
        await(ann.ready());
        before.mode = "down";
        assertEquals(10, await(ann.storage(id).insert(GEM, 10)));
        mesh.close(Duration.ofMillis(1));
        connectClient();
        assertEquals(10, await(mesh.storage(id).quantity(GEM)));
        assertEquals(0, await(mesh.storage(id).take(GEM, 10)));

        rowOf(scopeOf("ann")).row = before.row;
        logIn("bob", new Purse());
        until(() -> await(mesh.storage(id).quantity(GEM)) == 0);
        Purse next = new Purse();
        assertEquals(Map.of(), logIn("ann", next).debts());
        assertEquals(64, next.gems);
    }

    @Test
    void anEarlierNodeIsRefused() throws Exception {
        mesh.close();
        command("version 0.10.0");
        try {
            Exception refusal = assertThrows(Exception.class, this::connectClient);
            assertTrue(refusal.getMessage().contains("upgrade the node first"), refusal.getMessage());
        } finally {
            command("version");
        }
    }

    @Test
    void anUnsaveableStateEndsItsSessionWithoutAnyMove() throws Exception {
        Purse purse = new Purse();
        InventorySession session = logIn("ann", purse);
        purse.gems = 1_000;
        session.save();
        assertEquals("SAVE_STATE_REFUSED", codeOf(session.ended()));
    }

    private InventorySession logIn(String name, Purse purse) throws Exception {
        InventorySession session = InventorySession.builder(mesh, scopeOf(name)).load(store, purse);
        await(session.ready());
        return session;
    }

    private Scope scopeOf(String name) {
        return Scope.player(name + id);
    }

    private FaultyStore rowOf(Scope scope) {
        return rows.computeIfAbsent(scope, first -> new FaultyStore());
    }
}
