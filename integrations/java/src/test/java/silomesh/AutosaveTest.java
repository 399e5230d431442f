package silomesh;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.net.URI;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The autosaves of an engine. Each case has scopes and a storage of its own, under one name. */
final class AutosaveTest extends NodeFixture {
    private static final Item GEM = Item.of("minecraft:gem");

    @Test
    void othersGetWhatTheAutosaveHadAtItsStartOnceItHasEnded() throws Exception {
        Pocket pocket = gems(64);
        InventorySession session = open(mesh, Scope.player("span"), pocket);
        await(session.storage("span").insert(GEM, 10));
        CompletableFuture<Void> saved = session.save();
        CompletableFuture<Set<Scope>> written = new CompletableFuture<>();
        CompletableFuture<Void> reported = mesh.autosave(() -> written);
        await(session.storage("span").insert(GEM, 5));
        assertEquals(List.of(0L, false), List.of(takeAll("span"), saved.isDone()));
        written.complete(Set.of());
        await(CompletableFuture.allOf(reported, saved));
        assertEquals(List.of(10L, 1), List.of(takeAll("span"), pocket.saves), "only the arrival was saved alone");
    }

    @Test
    void aHopperAndACrashDoubleNothing() throws Exception {
        Pocket player = gems(64);
        Pocket chest = gems(0);
        InventorySession ofPlayer = open(mesh, Scope.player("hopper"), player);
        InventorySession ofChest = open(mesh, Scope.world("hopper"), chest);
        await(autosave(mesh));
        Pocket savedPlayer = player.saved();
        Pocket savedChest = chest.saved();
        chest.insert(GEM, player.extract(GEM, 64));
        await(ofChest.storage("hopper").insert(GEM, 64));
        assertEquals(0, await(ofPlayer.storage("hopper").take(GEM, 64)));
        open(mesh, Scope.world("hopper"), savedChest);
        open(mesh, Scope.player("hopper"), savedPlayer);
        assertEquals(List.of(64L, 0L, 0L, 0),
                List.of(savedPlayer.count(GEM), savedChest.count(GEM), takeAll("hopper"), savedPlayer.saves));
    }

    @Test
    void aSessionThatHasMissedAnAutosaveMovesNothingUntilItIsSaved() throws Exception {
        Scope cheat = Scope.player("missed");
        List<SaveFailure> failures = new ArrayList<>();
        InventorySession session = InventorySession.builder(mesh, cheat).onSaveFailed(failures::add).open(null, gems(64));
        SessionStorage honest = open(mesh, Scope.world("missed"), gems(64)).storage("missed");
        await(session.ready());
        await(CompletableFuture.allOf(session.storage("missed").insert(GEM, 10), honest.insert(GEM, 1)));
        await(autosave(mesh, cheat));
        assertEquals(List.of("SAVE_OVERDUE", 1L, 1),
                List.of(codeOf(session.storage("missed").take(GEM, 1)), takeAll("missed"), failures.size()));

        CompletableFuture<Void> failed = mesh.autosave(() -> CompletableFuture.failedFuture(new IOException("the disk is full")));
        assertThrows(ExecutionException.class, () -> await(failed));
        assertEquals("SAVE_OVERDUE", codeOf(honest.insert(GEM, 1)), "an autosave that fails has missed everybody");
        await(autosave(mesh));
        assertEquals(List.of(10L, 1L), List.of(takeAll("missed"), await(session.storage("missed").insert(GEM, 1))));
    }

    @Test
    void aSessionWithoutAnAutosaveFor15MinutesMovesNothingUntilTheNext() throws Exception {
        SessionStorage vault = open(mesh, Scope.player("overdue"), gems(64)).storage("overdue");
        await(vault.insert(GEM, 1));
        mesh.autosaves().clock = () -> System.nanoTime() + TimeUnit.MINUTES.toNanos(5);
        assertEquals(1, await(vault.insert(GEM, 1)));
        mesh.autosaves().clock = () -> System.nanoTime() + TimeUnit.MINUTES.toNanos(16);
        Exception refusal = assertThrows(ExecutionException.class, () -> await(vault.insert(GEM, 1)));
        assertTrue(refusal.getCause().getMessage().matches("SAVE_OVERDUE: .*report each one with SiloMeshClient.autosave"));
        await(autosave(mesh));
        assertEquals(List.of(2L, 1L), List.of(takeAll("overdue"), await(vault.insert(GEM, 1))));
    }

    @Test
    void anAutosaveDoesNotSpeakForALogoutWhoseSaveHasFailed() throws Exception {
        Pocket pocket = gems(64);
        InventorySession session = open(mesh, Scope.player("logout"), pocket);
        await(session.storage("logout").insert(GEM, 10));
        CompletableFuture<Set<Scope>> written = new CompletableFuture<>();
        CompletableFuture<Void> reported = mesh.autosave(() -> written);
        pocket.nextSave = CompletableFuture.failedFuture(new IOException("the book is too long"));
        session.close();
        written.complete(Set.of());
        await(CompletableFuture.allOf(reported, autosave(mesh)));
        assertEquals(0, takeAll("logout"));
    }

    @Test
    void aGameThatReportsNoAutosaveOpensOnlySessionsThatSaveAlone() throws Exception {
        try (SiloMeshClient silent = new SiloMeshClient(url, tokenFile, "silent", GAME)) {
            await(silent.connect());
            SessionBuilder builder = InventorySession.builder(silent, Scope.player("alone"));
            Exception refusal = assertThrows(IllegalStateException.class, () -> builder.open(null, gems(64)));
            assertTrue(refusal.getMessage().contains("call SiloMeshClient.autosave"));
            InventorySession session = builder.saveAlone().open(null, gems(64));
            await(session.ready());
            await(session.storage("alone").insert(GEM, 1));
            until(() -> takeAll("alone") == 1);
        }
    }

    @Test
    void aStopLeavesNothingWithheld() throws Exception {
        SiloMeshClient stopping = new SiloMeshClient(url, tokenFile, "stopping", GAME);
        await(stopping.connect());
        autosave(stopping);
        for (Scope scope : List.of(Scope.player("stop"), Scope.world("stop"))) {
            await(open(stopping, scope, gems(64)).storage("stop").insert(GEM, 10));
        }
        assertEquals(0, takeAll("stop"));
        stopping.close(PATIENCE);
        assertFalse(stopping.isConnected());
        until(() -> await(mesh.storage("stop").tryWithdraw(GEM, 20)) == 20);
    }

    @Test
    void aLoginInAnotherGameEndsTheSessionAndHearsWhatWasUndone() throws Exception {
        Scope scope = Scope.player("second");
        Pocket first = gems(64);
        InventorySession earlier = open(mesh, scope, first);
        Pocket loaded = first.saved();
        await(earlier.storage("second").insert(GEM, 10));
        try (SiloMeshClient other = new SiloMeshClient(url, tokenFile, "other", GAME)) {
            await(other.connect());
            autosave(other);
            CompletableFuture<Reconciliation> told = new CompletableFuture<>();
            InventorySession.builder(other, scope).onReconciled(told::complete).open(loaded.stamp, loaded);
            assertEquals(new Reconciliation("a", Reconciliation.Outcome.RECONCILED, Map.of(GEM, 10L), Map.of()), await(told));
            assertEquals("SCOPE_CLOSED", codeOf(earlier.ended()));
        }
    }

    @Test
    void aPlayerWhoseLastServerIsAwayWaitsForIt(@TempDir Path directory) throws Exception {
        Pocket there = gems(64);
        Pocket loaded;
        try (SiloMeshClient other = new SiloMeshClient(URI.create(command("start " + directory)), tokenFile, "b", GAME)) {
            await(other.connect());
            autosave(other);
            SessionStorage vault = open(other, Scope.player("away"), there).storage("away");
            loaded = there.saved();
            await(vault.insert(GEM, 10));
            there.nextSave = new CompletableFuture<>();
        }
        command("stop");
        InventorySession session = InventorySession.open(mesh, Scope.player("away"), loaded.stamp, loaded);
        until(() -> session.whyNotReady().orElseThrow().contains("server b"));
        assertEquals("This inventory is waiting for server b, which had it last.", session.whyNotReady().orElseThrow(),
                "the server is named before the node has given up on it");
        until(() -> session.whyNotReady().orElseThrow().contains("once server b is back"));
        Exception refusal = assertThrows(ExecutionException.class, () -> await(session.storage("away").insert(GEM, 1)));
        assertEquals("CONFLICT: " + session.whyNotReady().orElseThrow(), refusal.getCause().getMessage());

        command("start " + directory);
        until(() -> {
            autosave(mesh);
            return session.isReady();
        });
        until(() -> await(mesh.storage("away").quantity(GEM)) == 0);
        assertEquals(List.of(64L, 0, Optional.empty()), List.of(loaded.count(GEM), loaded.saves, session.whyNotReady()));
        command("stop");
    }

    @Test
    void aChestTellsWhyItsNodeAdmitsNobodyAndOpensLater() throws Exception {
        command("problem check the peers");
        InventorySession session = InventorySession.open(mesh, Scope.world("early"), null, gems(1));
        until(() -> session.whyNotReady().orElseThrow().endsWith("yet: check the peers."));
        command("problem");
        await(session.ready());
        assertEquals(Optional.empty(), session.whyNotReady());
    }

    @Test
    void aSaveOfThisServerNamesNoServerToWaitFor() throws Exception {
        Pocket pocket = gems(64);
        await(open(mesh, Scope.player("home"), pocket).storage("home").insert(GEM, 10));
        Pocket loaded = pocket.saved();
        InventorySession session = InventorySession.open(mesh, Scope.player("home"), loaded.stamp, loaded);
        Set<String> sentences = new HashSet<>();
        until(() -> {
            session.whyNotReady().ifPresent(sentences::add);
            return session.isReady();
        });
        assertEquals(Set.of("This inventory is still being connected to the storages."), sentences);
    }

    private static Pocket gems(long count) {
        return new Pocket(Map.of(GEM.text(), count));
    }

    private InventorySession open(SiloMeshClient client, Scope scope, Pocket pocket) throws Exception {
        InventorySession session = InventorySession.open(client, scope, pocket.stamp, pocket);
        await(session.ready());
        return session;
    }

    private long takeAll(String storage) throws Exception {
        return await(mesh.storage(storage).take(GEM, 1_000));
    }
}
