package silomesh;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static silomesh.Purse.GEM;

import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.Executor;
import org.junit.jupiter.api.Test;

final class BackupHoldTest extends NodeFixture {
    private final class Player {
        final String id = UUID.randomUUID().toString();
        final FaultyStore store = new FaultyStore();
        final Purse purse = new Purse();
        final InventorySession session;

        Player(Executor executor) {
            session = InventorySession.builder(mesh, Scope.player(id)).executor(executor).load(store, purse);
        }

        Player ready() throws Exception {
            await(session.ready());
            return this;
        }

        /** The save tells the node of all moves, or the hold of a later test would name them. */
        void leave() throws Exception {
            await(session.save());
            session.close();
            await(session.ended());
        }
    }

    @Test
    void sessionsStoreOneMomentAndNothingLaterUntilTheRelease() throws Exception {
        Executor world = GAME::execute;
        Player ann = new Player(world).ready();
        Player bob = new Player(world).ready();
        Player eve = new Player(GAME).ready();
        CompletableFuture<?> inFlight = ann.session.storage(ann.id).insert(GEM, 10);
        give(ann, bob, 4);
        ask("hold 60000");
        assertTrue(inFlight.isDone());
        assertEquals(50, ann.store.gems());
        assertEquals(68, bob.store.gems());

        give(ann, bob, 1);
        CompletableFuture<?> insertion = eve.session.storage(eve.id).insert(GEM, 20);
        CompletableFuture<?> taking = eve.session.storage(eve.id).take(GEM, 5);
        CompletableFuture<?> saved = ann.session.save();
        bob.session.close();
        Player late = new Player(GAME);
        assertEquals(10, await(mesh.storage(ann.id).quantity(GEM)), "reads go on");
        assertEquals(0, await(mesh.storage(eve.id).quantity(GEM)));
        assertEquals(64, eve.purse.gems);
        assertEquals(50, ann.store.gems());
        assertEquals(68, bob.store.gems());
        assertFalse(saved.isDone() || bob.session.ended().isDone() || late.session.isReady());

        assertEquals("[]", ask("release"));
        await(CompletableFuture.allOf(insertion, taking, saved, bob.session.ended(), late.session.ready()));
        assertEquals(49, ann.store.gems());
        assertEquals(69, bob.store.gems());
        assertEquals(49, eve.purse.gems, "the moves that have waited keep their order");
        for (Player player : new Player[] {ann, eve, late}) {
            player.leave();
        }
    }

    @Test
    void aHoldEndsByItself() throws Exception {
        Player ann = new Player(GAME).ready();
        ask("hold 3000");
        await(ann.session.storage(ann.id).insert(GEM, 10));
        assertEquals(54, ann.purse.gems);
        assertTrue(ask("release").contains(" may be doubled or lost"));
        ann.leave();
    }

    @Test
    void aSessionWhoseStoreIsAwayIsNamed() throws Exception {
        Player ann = new Player(GAME).ready();
        Player bob = new Player(GAME).ready();
        ann.store.mode = "down";
        ask("hold 10000");
        String gaps = ask("release");
        assertTrue(gaps.contains("\"client\"") && gaps.contains(ann.id), gaps);
        assertFalse(gaps.contains(bob.id), gaps);
        ann.store.mode = "up";
        ann.leave();
        bob.leave();
    }

    private static void give(Player from, Player to, long gems) {
        from.purse.gems -= gems;
        to.purse.gems += gems;
    }

    /** The game has to tick while the node waits for it. */
    private String ask(String line) throws Exception {
        return await(CompletableFuture.supplyAsync(() -> {
            try {
                return command(line);
            } catch (Exception failure) {
                throw new CompletionException(failure);
            }
        }));
    }
}
