package silomesh;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;
import silomesh.ContainerTransfer.Direction;

/** The sessions of the client. Each case has a scope and a storage of its own, under one name. */
@SuppressWarnings("deprecation")
final class SessionTest extends NodeFixture {
    private static final String GOLD_KEY = "minecraft:gold";
    private static final Item GOLD = Item.of(GOLD_KEY);
    private static final Item GEM = Item.of("minecraft:gem");

    @Test
    void savesAtAnyTick() throws Exception {
        Pocket pocket = new Pocket(Map.of(GOLD_KEY, 64L));
        SessionStorage vault = open("tick", pocket).storage("tick");
        await(vault.insert(GOLD, 30));
        await(autosave(mesh));
        CompletableFuture<Long> inFlight = vault.insert(GOLD, 100);
        Pocket loaded = pocket.saved();
        assertEquals(34L, await(inFlight), "an insertion moves what there is");
        assertEquals(30L, await(mesh.storage("tick").take(GOLD, 40)), "others get only what is saved");
        InventorySession second = open("tick", loaded);
        assertEquals(List.of(34L, 0L), both("tick", loaded), "a move in flight is undone");
        assertEquals("SCOPE_CLOSED", codeOf(vault.take(GOLD, 1)), "the earlier session has ended");

        inFlight = second.storage("tick").insert(GOLD, 4);
        second.close();
        Pocket again = loaded.saved();
        InventorySession third = open("tick", again);
        assertEquals(List.of("SCOPE_CLOSED", List.of(34L, 0L)), List.of(codeOf(inFlight), both("tick", again)),
                "a quick logout and login");
        third.close();
        assertEquals(List.of(false, true), List.of(loaded.stamp.contains("closed"), again.stamp.contains("closed")),
                "only an idle session closes its stamp");
        again.stamp = again.stamp.substring(0, 40);
        assertEquals("SAVE_DAMAGED", codeOf(begin("tick", again).ready()), "a damaged stamp");
    }

    @Test
    void machines() throws Exception {
        Storage press = mesh.storage("works").machine("press").by("machine:press");
        SessionStorage mill = open("works", new Pocket(Map.of())).storage("works").machine("mill").by("machine:mill");
        await(press.deposit(GOLD, 20));
        List<Long> moved = List.of(await(press.take(GOLD, 1)), await(press.takeWithReason(GOLD, 2)).amount(),
                await(press.tryWithdraw(GOLD, 3)), await(mill.take(GOLD, 4)), await(mill.insert(GOLD, 1)),
                await(mesh.storage("works").take(GOLD, 5)));
        assertEquals(List.of(1L, 2L, 3L, 4L, 1L, 5L), moved, "a machine moves items like anybody");
        assertEquals("take press,take press,tryWithdraw press,take mill", command("machines"), "only its takes name it");
    }

    @Test
    void firstSave() throws Exception {
        Pocket pocket = new Pocket(Map.of(GOLD_KEY, 1L));
        pocket.nextSave = new CompletableFuture<>();
        InventorySession session = begin("first", pocket);
        await(mesh.storage("first").totals());
        assertEquals("CONFLICT", codeOf(session.storage("first").insert(GOLD, 1)), "moves wait for the first save");
        pocket.nextSave.complete(null);
        await(session.ready());
        assertEquals(1L, await(session.storage("first").insert(GOLD, 1)), "and then begin");
    }

    @Test
    void quickLogout() throws Exception {
        Pocket pocket = new Pocket(Map.of(GOLD_KEY, 1L));
        InventorySession unanswered = begin("quick", pocket);
        unanswered.close();
        pocket.nextSave = new CompletableFuture<>();
        InventorySession unsaved = begin("quick", pocket);
        until(() -> pocket.saves > 0);
        unsaved.close();
        pocket.nextSave.complete(null);
        for (InventorySession session : List.of(unanswered, unsaved)) {
            assertEquals("succeeded with null", codeOf(session.ended()), "a logout is no failure");
            assertEquals("SCOPE_CLOSED: the game has closed the session of player:quick before it was ready, as at a quick"
                    + " logout. That is no fault; handle the failures of ended(), which leave this case out",
                    await(session.ready().handle((ready, failure) -> failure.getCause().getMessage())),
                    "whoever waits for the session is released, and learns why");
        }
        assertEquals(1L, await(open("quick", pocket.saved()).storage("quick").insert(GOLD, 1)), "the next login works");
    }

    @Test
    void unloadedChest() throws Exception {
        Pocket chest = new Pocket(Map.of(GOLD_KEY, 5L));
        Scope scope = Scope.world("unloaded");
        InventorySession session = InventorySession.open(mesh, scope, null, chest);
        await(session.ready());
        Pocket older = chest.saved();
        await(session.storage("unloaded").insert(GOLD, 5));
        session.close();
        await(mesh.storage("unloaded").totals());
        await(InventorySession.open(mesh, scope, older.stamp, older).ready());
        assertEquals(List.of(0L, 5L), both("unloaded", older), "the moves of an unloaded chest are final");
    }

    @Test
    void brokenChest() throws Exception {
        Pocket chest = new Pocket(Map.of());
        Scope scope = Scope.world("broken");
        mesh.storage("broken").deposit(GOLD, 9);
        InventorySession session = InventorySession.open(mesh, scope, null, chest);
        await(session.ready());
        Pocket older = chest.saved();
        CompletableFuture<Long> inFlight = session.storage("broken").take(GOLD, 5);
        CompletableFuture<Map<Item, Long>> dropped = new CompletableFuture<>();
        CompletableFuture<Void> released = session.release(dropped::complete);
        assertEquals(List.of("SCOPE_CLOSED", Map.of(GOLD, 5L), 5L, List.of(0L, 4L), false),
                List.of(codeOf(session.storage("broken").take(GOLD, 1)), await(dropped),
                        await(inFlight), both("broken", chest), released.isDone()),
                "a broken chest drops what was in flight, and moves nothing more");
        await(autosave(mesh, scope));
        assertEquals(List.of(false, 1), List.of(released.isDone(), chest.saves), "it waits for an autosave, and asks for none");
        autosave(mesh);
        await(released);
        await(InventorySession.open(mesh, scope, older.stamp, older).ready());
        assertEquals(List.of(0L, 4L), both("broken", older), "and after the save its take is final");
    }

    @Test
    void fullInventory() throws Exception {
        Pocket pocket = new Pocket(Map.of());
        pocket.size = 10;
        mesh.storage("full").deposit(GOLD, 50);
        InventorySession session = open("full", pocket);
        CompletableFuture<Long> taken = session.storage("full").take(GOLD, 64);
        pocket.size = 4;
        assertEquals(List.of(10L, Map.of(GOLD, 6L)), List.of(await(taken), session.debts()),
                "what no longer fits is owed");
        Pocket loaded = pocket.saved();
        open("full", loaded);
        assertEquals(List.of(10L, 40L), both("full", loaded), "and is part of the save");
    }

    @Test
    void sharedSpace() throws Exception {
        Pocket pocket = new Pocket(Map.of());
        pocket.size = 10;
        mesh.storage("space").deposit(GOLD, 50);
        mesh.storage("space").deposit(GEM, 50);
        InventorySession session = open("space", pocket);
        SessionStorage vault = session.storage("space");
        assertEquals("TRADE_REFUSED", codeOf(vault.trade(Map.of(), Map.of(GOLD, 6L, GEM, 5L))),
                "the kinds of a trade share the space");
        CompletableFuture<Long> first = vault.take(GOLD, 4);
        CompletableFuture<Long> second = vault.take(GEM, 3);
        CompletableFuture<Long> third = vault.take(GOLD, 64);
        assertEquals(List.of(4L, 3L, 3L, Map.of()),
                List.of(await(first), await(second), await(third), session.debts()), "and so do the takes in flight");
        pocket.size = 12;
        await(vault.take(Item.of("minecraft:air"), 2));
        assertEquals("succeeded with null", codeOf(vault.trade(Map.of(), Map.of(GOLD, 1L, GEM, 1L))),
                "a take that gets nothing frees its space");
    }

    @Test
    void saveWithinMove() throws Exception {
        Pocket pocket = new Pocket(Map.of());
        List<Pocket> saves = new ArrayList<>();
        pocket.afterInsert = () -> saves.add(pocket.saved());
        mesh.storage("within").deposit(GOLD, 5);
        await(open("within", pocket).storage("within").take(GOLD, 5));
        Pocket torn = saves.get(0);
        assertEquals(List.of("SAVE_UNVERIFIABLE", "succeeded with null"),
                List.of(codeOf(begin("within", torn).ready()),
                        codeOf(
                                InventorySession.accept(mesh, Scope.player("within"), torn.stamp, torn).ready())),
                "a save from within a move is refused, and can be accepted");
    }

    @Test
    void failingInventory() throws Exception {
        Pocket pocket = new Pocket(Map.of());
        mesh.storage("failing").deposit(GOLD, 50);
        InventorySession session = open("failing", pocket);
        pocket.throwsAfterInsert = true;
        await(session.storage("failing").take(GOLD, 5));
        await(session.storage("failing").take(GOLD, 5));
        assertEquals(List.of(10L, 40L), both("failing", pocket), "an inventory that throws is counted");
        pocket.throwsAfterInsert = false;
        CompletableFuture<Long> taken = session.storage("failing").take(GOLD, 5);
        pocket.refusesStamps = true;
        assertEquals("SCOPE_CLOSED", codeOf(taken), "a refused stamp ends the session");
        Pocket loaded = pocket.saved();
        open("failing", loaded);
        assertEquals(List.of(10L, 40L), both("failing", loaded), "and the previous one is still right");
    }

    @Test
    void trades() throws Exception {
        Pocket pocket = new Pocket(Map.of(GOLD_KEY, 12L));
        mesh.storage("shop").deposit(GEM, 1);
        SessionStorage shop = open("shop", pocket).storage("shop");
        await(shop.trade(Map.of(GOLD, 5L), Map.of(GEM, 1L)));
        String soldOut = codeOf(shop.trade(Map.of(GOLD, 5L), Map.of(GEM, 1L)));
        String tooDear = codeOf(shop.trade(Map.of(GOLD, 8L), Map.of()));
        assertEquals(List.of("TRADE_REFUSED", "TRADE_REFUSED", 1L, List.of(7L, 5L)),
                List.of(soldOut, tooDear, pocket.count(GEM), both("shop", pocket)),
                "a trade happens whole or not at all");
    }

    @Test
    void transfers() throws Exception {
        WorldPosition place = new WorldPosition("belt", new Position(0, 0, 0));
        UUID anchor = UUID.randomUUID();
        UUID input = UUID.randomUUID();
        UUID output = UUID.randomUUID();
        mesh.anchors().create(Anchor.of(anchor, "belt", place));
        Entities<ContainerTransfer> transfers = mesh.containerTransfers();
        transfers.create(ContainerTransfer.of(input, anchor, place, Direction.INPUT).withPace(10, true));
        await(transfers.create(ContainerTransfer.of(output, anchor, place, Direction.OUTPUT)));
        Pocket pocket = new Pocket(Map.of(GOLD_KEY, 64L));
        mesh.storage("belt").deposit(GEM, 9);
        InventorySession session = open("belt", pocket);
        await(session.transfer(input).offer(Map.of(GOLD, 64L)));
        assertEquals(List.of(54L, 10L), both("belt", pocket), "an input keeps to its rate");
        pocket.size = 57;
        await(session.transfer(output).fetch(Map.of(GOLD, 54L), 0));
        assertEquals(List.of(57L, 7L), both("belt", pocket), "an output delivers what fits");
    }

    private InventorySession begin(String name, Pocket pocket) {
        return InventorySession.open(mesh, Scope.player(name), pocket.stamp, pocket);
    }

    private InventorySession open(String name, Pocket pocket) throws Exception {
        InventorySession session = begin(name, pocket);
        await(session.ready());
        return session;
    }

    /** The gold in the inventory, and in the storage. */
    private List<Long> both(String storage, Pocket pocket) throws Exception {
        return List.of(pocket.count(GOLD), await(mesh.storage(storage).quantity(GOLD)));
    }
}
