package silomesh;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static silomesh.Purse.GEM;

import java.net.URI;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import silomesh.SaveStore.Save;

/** Saves that a crash has left open, and sessions on a server that leaves. */
final class RecoveryTest extends NodeFixture {
    private final String id = UUID.randomUUID().toString();
    private final Scope scope = Scope.player(id);
    private final FaultyStore rows = new FaultyStore();
    private volatile Runnable afterWrite = () -> {};

    /** The node also names the saves of earlier tests, which this store lacks. */
    private final SaveStore lent = new SaveStore() {
        @Override
        public Optional<Save> read(Scope any) throws Exception {
            return any.equals(scope) ? rows.read(any) : Optional.empty();
        }

        @Override
        public boolean write(Scope any, Save save, String replaces) throws Exception {
            boolean isStored = rows.write(any, save, replaces);
            afterWrite.run();
            return isStored;
        }
    };

    @Test
    void unsavedMovesAreUndoneDespiteAProvisionalWithdrawal() throws Exception {
        crashAfterInserting(10);
        await(withdrawProvisionally(mesh, id, GEM, 3));
        assertTrue(ticking("reconcile").contains("lendStore"));
        mesh.lendStore(lent);
        untilReconciled();
        assertEquals(List.of(64L, Map.of(), 0L), List.of(rows.gems(), rows.row.debts(), banked()));
        assertTrue(rows.row.isSettled());
        Purse next = new Purse();
        await(logIn(mesh, rows, next).ready());
        assertEquals(64, next.gems);
    }

    @Test
    void anInsertionThatWasNotWithheldBecomesADebt() throws Exception {
        command("unguard " + scope.id());
        crashAfterInserting(10);
        await(mesh.storage(id).take(GEM, 3));
        mesh.lendStore(lent);
        untilReconciled();
        assertEquals(List.of(64L, Map.of(GEM, -3L), 0L), List.of(rows.gems(), rows.row.debts(), banked()));
        Purse next = new Purse();
        await(logIn(mesh, rows, next).ready());
        assertEquals(61, next.gems);
    }

    @Test
    void aLogoutWithAMoveInFlightIsReconciledToo() throws Exception {
        mesh.lendStore(lent);
        InventorySession session = logIn(mesh, rows, new Purse());
        await(session.ready());
        session.storage(id).insert(GEM, 10);
        session.close();
        // The command names no save before the node has learned of the logout either.
        until(() -> !rows.row.debts().isEmpty());
        untilReconciled();
        assertEquals(List.of(54L, Map.of(GEM, 10L), 0L), List.of(rows.gems(), rows.row.debts(), banked()));
    }

    @Test
    void noSaveIsCreated() throws Exception {
        crashAfterInserting(10);
        rows.row = null;
        mesh.lendStore(lent);
        until(() -> ticking("reconcile").contains("has lent lacks them"));
        assertNull(rows.row);
        assertEquals(10, banked());
    }

    @Test
    void onlyASuccessorOfTheLastSessionMakesItsMovesFinal() throws Exception {
        crashAfterInserting(10);
        Save crashed = rows.row;
        Stamp own = Stamp.parse(crashed.stamp());
        Stamp foreign = new Stamp(own.mark().replace("mark1:a:", "mark1:b:"), 1L, true, false, Map.of(), List.of(), null);
        rows.row = new Save(crashed.state(), foreign.bytes(), crashed.revision());
        mesh.lendStore(lent);
        until(() -> ticking("reconcile").contains("old copy"));
        assertTrue(ticking("reconcile").contains(id));
        rows.row = new Save(crashed.state(), foreign.replacing(own).bytes(), crashed.revision());
        untilReconciled();
        assertEquals(10, banked());
    }

    @Test
    void aFailingStoreIsReportedAndTriedAgain() throws Exception {
        crashAfterInserting(10);
        rows.mode = "loses-answers";
        mesh.lendStore(lent);
        until(() -> ticking("reconcile").contains("loses-answers on purpose"));
        assertEquals(10, banked(), "nothing is undone before a claim is acknowledged");
        rows.mode = "up";
        untilReconciled();
        assertEquals(0, banked());
    }

    @Test
    void theSaveOfAnotherClientAndTheClaimOfALoginAreLeftAlone() throws Exception {
        crashAfterInserting(10);
        Save crashed = rows.row;
        Stamp stamp = Stamp.parse(crashed.stamp());
        Save held = new Save(crashed.state(), stamp.heldBy(Map.of("client", "other", "instance", "1")).bytes(), crashed.revision());
        rows.row = held;
        mesh.lendStore(lent);
        until(() -> ticking("reconcile").contains("Another game"));
        assertEquals(held, rows.row);

        mesh.storeThreads().setPatience(Duration.ofHours(1));
        Save claimed = new Save(crashed.state(), stamp.heldBy(null).bytes(), "login-1");
        rows.row = claimed;
        // Every read lowers this count.
        int readsBefore = rows.failingReads;
        until(() -> rows.failingReads <= readsBefore - 2);
        assertEquals(claimed, rows.row);
        mesh.storeThreads().setPatience(Duration.ofSeconds(2));
        untilReconciled();
        assertEquals(0, banked(), "until that login seems to have died");
    }

    @Test
    void aLoginOvertakesTheReconciliation() throws Exception {
        crashAfterInserting(10);
        CompletableFuture<Void> claimed = new CompletableFuture<>();
        CompletableFuture<Void> loggedIn = new CompletableFuture<>();
        afterWrite = () -> {
            claimed.complete(null);
            loggedIn.join();
        };
        mesh.lendStore(lent);
        await(claimed);
        InventorySession session = logIn(mesh, rows, new Purse());
        await(session.ready());
        int readsBefore = rows.failingReads;
        loggedIn.complete(null);
        until(() -> rows.failingReads < readsBefore);
        await(session.storage(id).insert(GEM, 1));
        await(session.save());
        assertEquals(List.of(63L, 1L), List.of(rows.gems(), banked()));
    }

    @Test
    void aDepartureClosesAllSessionsAfterTheirMovesInFlight(@TempDir Path directory) throws Exception {
        try (SiloMeshClient other = new SiloMeshClient(URI.create(command("start " + directory)), tokenFile, "b", GAME)) {
            await(other.connect());
            autosave(other);
            Pocket pocket = new Pocket(Map.of());
            InventorySession chest = InventorySession.open(other, Scope.world(id), null, pocket);
            InventorySession player = logIn(other, rows, new Purse());
            await(CompletableFuture.allOf(chest.ready(), player.ready()));
            until(() -> await(other.standing()) == Standing.READY);
            shuffle(player.storage(id));
            assertEquals("left with 0 saves", ticking("leave"));
            assertEquals(List.of("SCOPE_CLOSED", "SCOPE_CLOSED"), List.of(codeOf(chest.ended()), codeOf(player.ended())));
            assertTrue(rows.row.isSettled() && Stamp.parse(pocket.stamp).isClosed());
            assertEquals(64, rows.gems() + banked());
        }
    }

    /** Always has a move in flight. */
    private static void shuffle(SessionStorage vault) {
        vault.insert(GEM, 2).thenCompose(inserted -> vault.take(GEM, 1)).thenRun(() -> shuffle(vault));
    }

    /** Leaves the store and the node as a game does that is killed after a move, and connects as its next start. */
    private void crashAfterInserting(long gems) throws Exception {
        FaultyStore former = new FaultyStore();
        InventorySession session = logIn(mesh, former, new Purse());
        await(session.ready());
        former.mode = "down";
        await(session.storage(id).insert(GEM, gems));
        rows.row = former.row;
        mesh.close(Duration.ofMillis(1));
        connectClient();
    }

    private InventorySession logIn(SiloMeshClient client, SaveStore store, Purse purse) {
        return InventorySession.builder(client, scope).load(store, purse);
    }

    private long banked() throws Exception {
        return await(mesh.storage(id).quantity(GEM));
    }

    private void untilReconciled() throws Exception {
        until(() -> !ticking("reconcile").contains(id));
    }

    /** Runs a command that needs the game to go on. */
    private String ticking(String line) throws Exception {
        return await(Workers.detached("command", GAME, () -> command(line)));
    }
}
