package silomesh;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static silomesh.Purse.GEM;

import java.io.IOException;
import java.net.URI;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Semaphore;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

final class StoredSessionTest extends NodeFixture {
    /** One game's connection to the folder. */
    private final class Link implements SaveStore {
        volatile boolean isDown;
        /** Only every second answer is lost, because a store that acknowledges nothing may have lost its standby. */
        volatile boolean losesAnswers;
        private volatile boolean hasLostAnswer;
        volatile Runnable beforeWrite = () -> {};

        @Override
        public Optional<Save> read(Scope scope) throws Exception {
            return SaveStore.folder(folder).read(scope);
        }

        @Override
        public boolean write(Scope scope, Save save, String replaces) throws Exception {
            beforeWrite.run();
            if (isDown) {
                throw new IOException("the store is away on purpose");
            }
            boolean isStored = SaveStore.folder(folder).write(scope, save, replaces);
            if (isStored && losesAnswers) {
                hasLostAnswer = !hasLostAnswer;
                if (hasLostAnswer) {
                    throw new IOException("the answer is lost on purpose");
                }
            }
            return isStored;
        }
    }

    /** The data of the second server, whose name stays bound to its key from one test to the next. */
    @TempDir
    static Path directory;
    @TempDir
    Path folder;
    private final String id = UUID.randomUUID().toString();
    private final Scope scope = Scope.player(id);
    private final Link link = new Link();
    private final Purse purse = new Purse();

    @Test
    void aSecondLoginGetsTheLastSaveDespiteLostAnswers() throws Exception {
        InventorySession first = InventorySession.builder(mesh, scope).load(link, purse);
        link.losesAnswers = true;
        await(first.ready());
        await(first.storage(id).insert(GEM, 10));
        purse.gems -= 4;
        Purse next = new Purse();
        await(InventorySession.builder(mesh, scope).takeOverAfter(PATIENCE).load(new Link(), next).ready());
        assertEquals("SCOPE_CLOSED", codeOf(first.ended()));
        assertEquals(50, next.gems);

        next.gems = 7;
        mesh.close(PATIENCE);
        assertEquals(7, link.read(scope).orElseThrow().state()[0], "closing the client writes the last save");
        assertTrue(link.read(scope).orElseThrow().isSettled());
    }

    @Test
    void aQuickLogoutEndsTheSessionWithoutAFailure() throws Exception {
        InventorySession session = InventorySession.builder(mesh, scope).load(link, purse);
        session.close();
        assertEquals(List.of("SCOPE_CLOSED", "succeeded with null"), List.of(codeOf(session.ready()), codeOf(session.ended())));
        Purse next = new Purse();
        await(InventorySession.builder(mesh, scope).load(link, next).ready());
        assertEquals(64, next.gems);
    }

    @Test
    void bothSpellingsOfAnAccentShareOneSave() throws Exception {
        InventorySession first = InventorySession.builder(mesh, Scope.player(id + "\u00e9")).load(link, purse);
        await(first.ready());
        await(first.storage(id).insert(GEM, 10));
        first.close();
        await(first.ended());
        Purse next = new Purse();
        await(InventorySession.builder(mesh, Scope.player(id + "e\u0301")).load(link, next).ready());
        assertEquals(54, next.gems);
    }

    @Test
    void anOlderCopyIsRefusedOnAServerThatHasNeverSeenTheSave() throws Exception {
        SaveStore.Save older = visit(mesh);
        SaveStore.Save newest = visit(mesh);
        assertTrue(link.write(scope, new SaveStore.Save(older.state(), older.stamp(), "older"), newest.revision()));
        try (SiloMeshClient other = new SiloMeshClient(URI.create(command("start " + directory)), tokenFile, "b", GAME)) {
            await(other.connect());
            assertEquals("SAVE_UNVERIFIABLE", codeOf(InventorySession.builder(other, scope).load(link, new Purse()).ready()));
            String revision = link.read(scope).orElseThrow().revision();
            assertTrue(link.write(scope, new SaveStore.Save(newest.state(), newest.stamp(), "newest"), revision));
            assertEquals(34, visit(other).state()[0]);
        } finally {
            command("stop");
        }
    }

    @Test
    void aPlayerPlaysOnWhileTheLastServerIsAway() throws Exception {
        command("unguard " + scope.id());
        try (SiloMeshClient other = new SiloMeshClient(URI.create(command("start " + directory)), tokenFile, "b", GAME)) {
            await(other.connect());
            InventorySession first = impatient(other).load(link, purse);
            await(first.ready());
            link.isDown = true;
            await(first.storage(id).insert(GEM, 20));
            await(other.storage(id).take(GEM, 5));
            command("stop");
            assertEquals("SAVE_OVERDUE", codeOf(first.storage(id).insert(GEM, 1)));

            InventorySession second = impatient(mesh).load(new Link(), new Purse());
            await(second.ready());
            assertTrue(second.wasTakenOver() && second.awaitsCorrections());
            await(second.storage("elsewhere").insert(GEM, 4));
            second.close();
            await(second.ended());
            link.isDown = false;
            assertEquals("SCOPE_CLOSED", codeOf(first.ended()));
        }
        assertFalse(link.read(scope).orElseThrow().isSettled());
        CompletableFuture<Reconciliation> report = new CompletableFuture<>();
        await(impatient(mesh).onReconciled(report::complete).load(link, purse).ready());
        assertEquals(60, purse.gems);
        command("start " + directory);
        assertEquals(
                new Reconciliation("b", Reconciliation.Outcome.RECONCILED, Map.of(GEM, 15L), Map.of(GEM, -5L)),
                await(report));
        assertEquals(55, link.read(scope).orElseThrow().state()[0]);
        command("stop");
    }

    @Test
    void movesInFlightFollowThePlayerToAnotherWorld() throws Exception {
        TickExecutor overworld = new TickExecutor();
        TickExecutor nether = new TickExecutor();
        InventorySession session = InventorySession.builder(mesh, scope).executor(overworld).load(link, purse);
        overworld.await(session.ready(), PATIENCE);
        session.storage(id).insert(GEM, 10);
        CompletableFuture<Long> taken = session.storage(id).take(GEM, 3);
        assertEquals(7, await(mesh.storage(id).quantity(GEM)));
        session.moveTo(nether);
        overworld.runPending();
        GAME.runPending();
        assertEquals(54, purse.gems, "only the new world may touch the inventory");
        assertEquals(3, nether.await(taken, PATIENCE));
        session.close();
        await(session.ended());
        assertEquals(57, link.read(scope).orElseThrow().state()[0]);
    }

    @Test
    void aLoginOutlastsTheLostAnswerToItsClaim() throws Exception {
        link.write(scope, new SaveStore.Save(new byte[] {9}, null, "imported"), null);
        link.losesAnswers = true;
        await(impatient(mesh).load(link, purse).ready());
        assertEquals(9, purse.gems);
    }

    @Test
    void aClaimThatIsNeverAcknowledgedLoadsNothing() throws Exception {
        link.write(scope, new SaveStore.Save(new byte[] {9}, null, "imported"), null);
        link.beforeWrite = () -> link.hasLostAnswer = false;
        link.losesAnswers = true;
        mesh.storeThreads().setPatience(Duration.ofSeconds(1));
        assertEquals("SAVE_CALLBACK_FAILED", codeOf(impatient(mesh).load(link, purse).ready()));
        assertEquals(new Purse().gems, purse.gems);
    }

    @Test
    void aStoredMoveIsNotOverdueBecauseOfALaterSave() throws Exception {
        InventorySession session = impatient(mesh).load(link, purse);
        await(session.ready());
        Semaphore writes = new Semaphore(0);
        holdWriteAfter(writes, () -> session.storage(id).insert(GEM, 1));
        CompletableFuture<Void> stored = session.save();
        holdWriteAfter(writes, writes::release);
        session.save();
        writes.release();
        await(stored);
        String outcome = codeOf(session.storage(id).insert(GEM, 1));
        writes.release(100);
        assertEquals("succeeded with 1", outcome);
    }

    @Test
    void aPlayerWhoIsKickedByADebtAtTheLoginKeepsTheSave() throws Exception {
        InventorySession first = impatient(mesh).load(link, purse);
        await(first.ready());
        first.storage(id).insert(GEM, 10);
        first.close();
        await(first.ended());

        InventorySession second = impatient(mesh).load(link, purse);
        purse.afterInsert = () -> {
            second.close();
            purse.gems = 0;
        };
        String end = codeOf(second.ended());
        await(mesh.storage(id).quantity(GEM));
        Purse next = new Purse();
        await(impatient(mesh).load(link, next).ready());
        assertEquals(64, next.gems);
        assertEquals("SAVE_CALLBACK_FAILED", end, "the game learns that there was no last save");
    }

    /** Runs a step, and returns once the next write waits in the store for one of these permits. */
    private void holdWriteAfter(Semaphore writes, Runnable step) throws Exception {
        CompletableFuture<Void> held = new CompletableFuture<>();
        link.beforeWrite = () -> {
            held.complete(null);
            writes.acquireUninterruptibly();
        };
        step.run();
        await(held);
    }

    /** Stores ten gems, and returns the save after the logout. */
    private SaveStore.Save visit(SiloMeshClient client) throws Exception {
        InventorySession session = InventorySession.builder(client, scope).load(link, new Purse());
        await(session.ready());
        await(session.storage(id).insert(GEM, 10));
        session.close();
        await(session.ended());
        return link.read(scope).orElseThrow();
    }

    private SessionBuilder impatient(SiloMeshClient client) {
        return InventorySession.builder(client, scope).takeOverAfter(Duration.ofMillis(1)).takeOverSilentAfter(Duration.ofSeconds(5));
    }
}
