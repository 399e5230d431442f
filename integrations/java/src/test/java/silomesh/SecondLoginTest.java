package silomesh;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static silomesh.Purse.GEM;

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Two games share the node. The first one stalls when nobody runs its world. */
final class SecondLoginTest extends NodeFixture {
    private final String id = UUID.randomUUID().toString();
    private final FaultyStore store = new FaultyStore();
    private final TickExecutor world = new TickExecutor();
    private final Purse first = new Purse();
    private final Purse second = new Purse();
    private SiloMeshClient lobby;

    @BeforeEach
    void connectLobby() throws Exception {
        lobby = new SiloMeshClient(url, tokenFile, "lobby", GAME);
        await(lobby.connect());
    }

    @AfterEach
    void closeLobby() {
        lobby.close();
    }

    @Test
    void aHealthyGameClosesWithALastSave() throws Exception {
        InventorySession earlier = player(lobby).load(store, first);
        await(earlier.ready());
        first.gems -= 60;
        InventorySession later = player(mesh).load(store, second);
        await(later.ready());
        assertFalse(later.wasTakenOver());
        assertEquals(4, second.gems);
        assertEquals("SCOPE_CLOSED", codeOf(earlier.ended()));
        assertEquals(0, first.gems);
    }

    @Test
    void aGameThatClosesItsSessionKeepsTheLiveItems() throws Exception {
        InventorySession session = player(lobby).load(store, first);
        await(session.ready());
        GAME.execute(session::close);
        await(session.ended());
        assertEquals(64, first.gems);
    }

    @Test
    void anotherPlayerCannotLoadIntoTheSameInventory() throws Exception {
        InventorySession session = player(lobby).load(store, first);
        await(session.ready());
        first.gems = 4;
        InventorySession other = InventorySession.builder(lobby, Scope.player("other")).load(new FaultyStore(), first);
        assertEquals("INVALID_ARGUMENT", codeOf(other.ready()));
        assertEquals(4, first.gems);
        assertTrue(session.isReady());
    }

    @Test
    void aStalledGameKeepsTheSaveAlthoughItsNodeAnswers() throws Exception {
        InventorySession earlier = stalled();
        first.gems -= 60;
        assertEquals("SAVE_OWNER_UNAVAILABLE", codeOf(player(mesh).load(store, second).ready()));
        world.await(earlier.ended().exceptionally(recalled -> null), PATIENCE);
        await(player(mesh).load(store, second).ready());
        assertEquals(4, second.gems);
    }

    @Test
    void aGameThatOutlivesATakeOverSaysWhatMayExistTwice() throws Exception {
        InventorySession earlier = stalled();
        world.await(earlier.storage(id).insert(GEM, 3), PATIENCE);
        first.gems -= 50;
        InventorySession later = player(mesh).takeOverSilentAfter(Duration.ofMillis(300)).load(store, second);
        await(later.ready());
        assertTrue(later.wasTakenOver());
        assertEquals(64, second.gems + await(mesh.storage(id).quantity(GEM)));
        world.await(earlier.ended().exceptionally(recalled -> null), PATIENCE);
        until(() -> command("saves").contains(id));
        assertTrue(command("saves").matches(".*may exist twice: 50 \\S*gem.*"), command("saves"));
    }

    @Test
    void aHealthyGameReplacesARestoredSaveOfItsSessionWhenItIsAskedToClose() throws Exception {
        InventorySession earlier = player(lobby).takeOverAfter(Duration.ofMinutes(1)).load(store, first);
        await(earlier.ready());
        SaveStore.Save backup = store.row;
        first.gems = 4;
        await(earlier.save());
        store.row = backup;
        await(player(mesh).load(store, second).ready());
        assertEquals(4, second.gems);
    }

    @Test
    void aGameThatWasTakenOverDoesNotBringBackADeletedSave() throws Exception {
        checkLateWrite(true);
    }

    @Test
    void aGameThatWasTakenOverDoesNotReplaceARestoredSave() throws Exception {
        checkLateWrite(false);
    }

    /** The game stalls with a write under way, and only it finds the store down while another login takes the save over. */
    private void checkLateWrite(boolean isDeleted) throws Exception {
        InventorySession earlier = stalled();
        SaveStore.Save restored = isDeleted ? null : store.row;
        first.gems = 4;
        world.await(earlier.save(), PATIENCE);
        store.mode = "down";
        CompletableFuture<?> write = earlier.save();
        world.runPending();
        FaultyStore ofLater = new FaultyStore();
        ofLater.row = store.row;
        await(player(mesh).takeOverSilentAfter(Duration.ofSeconds(3)).load(ofLater, second).ready());
        store.row = restored;
        store.failingReads = 0;
        store.mode = "up";
        until(() -> store.failingReads < 0);
        until(() -> {
            world.runPending();
            return write.isDone();
        });
        assertSame(restored, store.row);
    }

    @Test
    void aGameThatHasRestartedIsNotWaitedFor() throws Exception {
        stalled();
        try (SiloMeshClient restarted = new SiloMeshClient(url, tokenFile, "lobby", GAME)) {
            await(restarted.connect());
            await(player(mesh).load(store, second).ready());
        }
        assertEquals(64, second.gems);
    }

    @Test
    void aSaveOfAnEarlierClientIsClaimedWithoutAsking() throws Exception {
        stalled();
        SaveStore.Save held = store.row;
        store.row = new SaveStore.Save(held.state(), Stamp.parse(held.stamp()).heldBy(null).bytes(), held.revision());
        await(player(mesh).load(store, second).ready());
        assertEquals(64, second.gems);
    }

    @Test
    void anOutageOfTheStoreIsNotTheSilenceOfTheGame() throws Exception {
        stalled();
        first.gems -= 60;
        Duration silence = Duration.ofSeconds(3);
        store.failingReads = 0;
        InventorySession givenUp = player(mesh).takeOverSilentAfter(silence).load(store, new Purse());
        until(() -> store.failingReads <= -2);
        store.mode = "down";
        mesh.storeThreads().setPatience(silence);
        assertEquals("SAVE_CALLBACK_FAILED", codeOf(givenUp.ready()));
        mesh.storeThreads().setPatience(PATIENCE);
        store.failingReads = 0;
        store.mode = "up";
        InventorySession later = player(mesh).takeOverSilentAfter(silence).load(store, second);
        // Each read counts down. The second one would be followed by the claim if the silence had run on.
        until(() -> store.failingReads <= -4 || later.isReady());
        until(() -> {
            world.runPending();
            return later.isReady();
        });
        assertEquals(4, second.gems);
    }

    @Test
    void theSilenceBeginsOnlyOnceTheStoreTakesWritesAgain() throws Exception {
        stalled();
        String held = store.row.revision();
        List<Boolean> claims = new CopyOnWriteArrayList<>();
        SaveStore readOnlyAtFirst = new SaveStore() {
            @Override
            public Optional<Save> read(Scope scope) throws IOException {
                return store.read(scope);
            }

            @Override
            public boolean write(Scope scope, Save save, String replaces) throws IOException {
                claims.add(replaces.equals(held));
                if (claims.size() <= 2) {
                    throw new IOException("the store is read-only on purpose");
                }
                return store.write(scope, save, replaces);
            }
        };
        await(player(mesh).takeOverSilentAfter(Duration.ofMillis(300)).load(readOnlyAtFirst, second).ready());
        assertEquals(List.of(true, false, false, true), List.copyOf(claims).subList(0, 4));
    }

    @Test
    void anEndlessLimitStillAsksTheGame() throws Exception {
        Duration endless = Duration.ofSeconds(Long.MAX_VALUE);
        await(player(lobby).takeOverSilentAfter(endless).load(store, first).ready());
        first.gems -= 60;
        await(player(mesh).takeOverAfter(endless).takeOverSilentAfter(endless).load(store, second).ready());
        assertEquals(4, second.gems);
    }

    @Test
    void aQuestionThatTheNodeRefusesAllowsNoClaim() throws Exception {
        stalled();
        SaveStore.Save held = new SaveStore.Save(store.row.state(), store.row.stamp(), "r".repeat(257));
        store.row = held;
        assertEquals("INVALID_ARGUMENT", codeOf(player(mesh).load(store, second).ready()));
        assertEquals(held.revision(), store.row.revision());
    }

    @Test
    void theLongerLimitNeedsTheShorterOne() {
        SessionBuilder builder = InventorySession.builder(mesh, Scope.player(id)).takeOverSilentAfter(Duration.ofSeconds(1));
        assertThrows(IllegalStateException.class, () -> builder.load(store, first));
        assertThrows(IllegalStateException.class, () -> builder.takeOverAfter(Duration.ofSeconds(2)).load(store, first));
    }

    private InventorySession stalled() throws Exception {
        InventorySession session = player(lobby).executor(world).load(store, first);
        world.await(session.ready(), PATIENCE);
        return session;
    }

    private SessionBuilder player(SiloMeshClient client) {
        return InventorySession.builder(client, Scope.player(id))
                .takeOverAfter(Duration.ofMillis(200))
                .takeOverSilentAfter(Duration.ofHours(1));
    }
}
