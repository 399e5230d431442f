import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;
import silomesh.Anchor;
import silomesh.Item;
import silomesh.NodeFixture;
import silomesh.Position;
import silomesh.WorldPosition;

/** Runs the examples of the manual. They have no package, so a test in one could not name them. */
final class ExamplesTest extends NodeFixture {
    private static final Item COAL = Item.of("coal");

    private final List<String> failures = new ArrayList<>();

    private final class Player extends SharedChest.Player {
        @Override
        public void kick(Throwable reason) {
            failures.add(reason.getCause().getMessage().split(":")[0]);
        }
    }

    private final class Block extends Hopper.Block {
        private CompletableFuture<Void> nextSave = new CompletableFuture<>();

        @Override
        public CompletableFuture<?> nextSave() {
            return nextSave;
        }

        @Override
        public void lock(Throwable reason) {
            failures.add(reason.getCause().getMessage().split(":")[0]);
        }

        /** Returns what the engine has written. */
        Block write() {
            Block written = new Block();
            written.id = id;
            written.items.putAll(items);
            written.stamp = stamp;
            CompletableFuture<Void> awaited = nextSave;
            nextSave = new CompletableFuture<>();
            awaited.complete(null);
            return written;
        }
    }

    @Test
    void aRefusedSaveKicksThePlayerAndAQuickLogoutDoesNot() throws Exception {
        Player player = new Player();
        SharedChest chest = new SharedChest(mesh, "ann", player);
        chest.session.close();
        await(chest.session.ended());
        assertEquals(List.of(), failures);

        player.stamp = "{";
        new SharedChest(mesh, "ann", player);
        assertEquals(List.of("SAVE_DAMAGED"), failures);
    }

    @Test
    void aHopperFeedsItsStorageAndKeepsEveryItemThroughACrash() throws Exception {
        Anchor anchor = await(mesh.anchors().create(Anchor.of(UUID.randomUUID(), "bunker", at(64))));
        Block block = new Block();
        block.items.put(COAL, 20L);
        await(Hopper.place(mesh, block, anchor.id(), at(65)));
        Hopper hopper = new Hopper(mesh, block);
        until(() -> block.stamp != null);
        await(hopper.tick());
        assertFalse(hopper.session.isReady(), "a new hopper waits for the save of its chunk");
        Block loaded = block.write();
        empty(hopper, block);
        assertEquals(0L, await(mesh.storage("bunker").take(COAL, 20)), "nobody gets what no autosave has");

        // As after a crash, the chunk is loaded from before the move. That ends the first session, which a crash would have removed.
        Hopper again = new Hopper(mesh, loaded);
        failures.clear();
        await(again.session.ready());
        assertEquals(List.of(Map.of(COAL, 20L), 0L), List.of(loaded.items, await(mesh.storage("bunker").quantity(COAL))));
        empty(again, loaded);
        await(autosave(mesh));
        assertEquals(20L, await(mesh.storage("bunker").take(COAL, 20)));
        again.session.close();
        loaded.write();
        await(again.session.ended());
        assertEquals(List.of(), failures);
    }

    @Test
    void aBrokenHopperKeepsItsTransferUntilAnAutosaveHasItsRemoval() throws Exception {
        Anchor anchor = await(mesh.anchors().create(Anchor.of(UUID.randomUUID(), "cellar", at(32))));
        Block block = new Block();
        await(Hopper.place(mesh, block, anchor.id(), at(33)));
        await(Hopper.place(mesh, block, anchor.id(), at(33)));
        Hopper hopper = new Hopper(mesh, block);
        until(() -> block.stamp != null);
        block.write();
        await(hopper.session.ready());

        CompletableFuture<?> removed = hopper.remove(debts -> {});
        assertTrue(await(mesh.containerTransfers().get(block.id)).isPresent());
        until(() -> {
            await(autosave(mesh));
            return removed.isDone();
        });
        await(removed);
        assertFalse(await(mesh.containerTransfers().get(block.id)).isPresent());
    }

    @Test
    void aHopperWithARefusedSaveIsLocked() {
        Block block = new Block();
        block.stamp = "{";
        new Hopper(mesh, block);
        assertEquals(List.of("SAVE_DAMAGED"), failures);
    }

    private void empty(Hopper hopper, Block block) throws Exception {
        until(() -> {
            await(hopper.tick());
            return block.items.isEmpty();
        });
    }

    private static WorldPosition at(int y) {
        return new WorldPosition("overworld", new Position(0, y, 0));
    }
}
