import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import silomesh.Anchor;
import silomesh.ContainerTransfer;
import silomesh.ContainerTransfer.Direction;
import silomesh.Entities;
import silomesh.InventorySession;
import silomesh.Item;
import silomesh.Position;
import silomesh.SaveSession;
import silomesh.Scope;
import silomesh.SessionStorage;
import silomesh.SiloMeshClient;
import silomesh.WorldPosition;

/** The sessions of the client. Each case has a scope and a storage of its own, under one name. */
final class SessionTest {
    private static final String GOLD_KEY = "minecraft:gold";
    private static final Item GOLD = Item.of(GOLD_KEY);
    private static final Item GEM = Item.of("minecraft:gem");

    private static SiloMeshClient mesh;

    private SessionTest() {}

    static void run(SiloMeshClient client) throws Exception {
        mesh = client;
        savesAtAnyTick();
        firstSave();
        unloadedChest();
        brokenChest();
        fullInventory();
        sharedSpace();
        saveWithinMove();
        failingInventory();
        trades();
        transfers();
        manualSaves();
    }

    private static void savesAtAnyTick() throws Exception {
        Pocket pocket = new Pocket(Map.of(GOLD_KEY, 64L));
        SessionStorage vault = open("tick", pocket).storage("tick");
        ClientTest.await(vault.insert(GOLD, 30));
        CompletableFuture<Long> inFlight = vault.insert(GOLD, 100);
        Pocket loaded = pocket.saved();
        ClientTest.check("an insertion moves what there is", ClientTest.await(inFlight), 34L);
        ClientTest.await(mesh.storage("tick").take(GOLD, 40));
        InventorySession second = open("tick", loaded);
        ClientTest.check("a move in flight is undone or corrected", both("tick", loaded), List.of(24L, 0L));
        ClientTest.check("the earlier session has ended", ClientTest.codeOf(vault.take(GOLD, 1)), "SCOPE_CLOSED");

        inFlight = second.storage("tick").insert(GOLD, 4);
        second.close();
        Pocket again = loaded.saved();
        InventorySession third = open("tick", again);
        ClientTest.check("a quick logout and login",
                List.of(ClientTest.codeOf(inFlight), both("tick", again)), List.of("SCOPE_CLOSED", List.of(24L, 0L)));
        third.close();
        ClientTest.check("only an idle session closes its stamp",
                List.of(loaded.stamp.contains("closed"), again.stamp.contains("closed")), List.of(false, true));
        again.stamp = again.stamp.substring(0, 40);
        ClientTest.check("a damaged stamp", ClientTest.codeOf(begin("tick", again).ready()), "SAVE_DAMAGED");
    }

    private static void firstSave() throws Exception {
        Pocket pocket = new Pocket(Map.of(GOLD_KEY, 1L));
        pocket.nextSave = new CompletableFuture<>();
        InventorySession session = begin("first", pocket);
        ClientTest.await(mesh.storage("first").totals());
        ClientTest.check("moves wait for the first save",
                ClientTest.codeOf(session.storage("first").insert(GOLD, 1)), "CONFLICT");
        pocket.nextSave.complete(null);
        ClientTest.await(session.ready());
        ClientTest.check("and then begin", ClientTest.await(session.storage("first").insert(GOLD, 1)), 1L);
    }

    private static void unloadedChest() throws Exception {
        Pocket chest = new Pocket(Map.of(GOLD_KEY, 5L));
        Scope scope = Scope.world("unloaded");
        InventorySession session = InventorySession.open(mesh, scope, null, chest);
        ClientTest.await(session.ready());
        Pocket older = chest.saved();
        ClientTest.await(session.storage("unloaded").insert(GOLD, 5));
        session.close();
        ClientTest.await(mesh.storage("unloaded").totals());
        ClientTest.check("the node need not keep the moves of an unloaded chest",
                ClientTest.codeOf(InventorySession.open(mesh, scope, older.stamp, older).ready()), "SAVE_UNVERIFIABLE");
    }

    private static void brokenChest() throws Exception {
        Pocket chest = new Pocket(Map.of());
        Scope scope = Scope.world("broken");
        mesh.storage("broken").deposit(GOLD, 9);
        InventorySession session = InventorySession.open(mesh, scope, null, chest);
        ClientTest.await(session.ready());
        Pocket older = chest.saved();
        CompletableFuture<Long> inFlight = session.storage("broken").take(GOLD, 5);
        chest.nextSave = new CompletableFuture<>();
        CompletableFuture<Map<Item, Long>> dropped = new CompletableFuture<>();
        CompletableFuture<Void> released = session.release(dropped::complete);
        ClientTest.check("a broken chest drops what was in flight, and moves nothing more",
                List.of(ClientTest.codeOf(session.storage("broken").take(GOLD, 1)), ClientTest.await(dropped),
                        ClientTest.await(inFlight), both("broken", chest), released.isDone()),
                List.of("SCOPE_CLOSED", Map.of(GOLD, 5L), 5L, List.of(0L, 4L), false));
        chest.nextSave.complete(null);
        ClientTest.await(released);
        ClientTest.check("and after the save the node has released it",
                ClientTest.codeOf(InventorySession.open(mesh, scope, older.stamp, older).ready()), "SAVE_UNVERIFIABLE");
    }

    private static void fullInventory() throws Exception {
        Pocket pocket = new Pocket(Map.of());
        pocket.size = 10;
        mesh.storage("full").deposit(GOLD, 50);
        InventorySession session = open("full", pocket);
        CompletableFuture<Long> taken = session.storage("full").take(GOLD, 64);
        pocket.size = 4;
        ClientTest.check("what no longer fits is owed",
                List.of(ClientTest.await(taken), session.debts()), List.of(10L, Map.of(GOLD, 6L)));
        Pocket loaded = pocket.saved();
        open("full", loaded);
        ClientTest.check("and is part of the save", both("full", loaded), List.of(10L, 40L));
    }

    private static void sharedSpace() throws Exception {
        Pocket pocket = new Pocket(Map.of());
        pocket.size = 10;
        mesh.storage("space").deposit(GOLD, 50);
        mesh.storage("space").deposit(GEM, 50);
        InventorySession session = open("space", pocket);
        SessionStorage vault = session.storage("space");
        ClientTest.check("the kinds of a trade share the space",
                ClientTest.codeOf(vault.trade(Map.of(), Map.of(GOLD, 6L, GEM, 5L))), "TRADE_REFUSED");
        CompletableFuture<Long> first = vault.take(GOLD, 4);
        CompletableFuture<Long> second = vault.take(GEM, 3);
        CompletableFuture<Long> third = vault.take(GOLD, 64);
        ClientTest.check("and so do the takes in flight",
                List.of(ClientTest.await(first), ClientTest.await(second), ClientTest.await(third), session.debts()),
                List.of(4L, 3L, 3L, Map.of()));
        pocket.size = 12;
        ClientTest.await(vault.take(Item.of("minecraft:air"), 2));
        ClientTest.check("a take that gets nothing frees its space",
                ClientTest.codeOf(vault.trade(Map.of(), Map.of(GOLD, 1L, GEM, 1L))), "succeeded with null");
    }

    private static void saveWithinMove() throws Exception {
        Pocket pocket = new Pocket(Map.of());
        List<Pocket> saves = new ArrayList<>();
        pocket.afterInsert = () -> saves.add(pocket.saved());
        mesh.storage("within").deposit(GOLD, 5);
        ClientTest.await(open("within", pocket).storage("within").take(GOLD, 5));
        Pocket torn = saves.get(0);
        ClientTest.check("a save from within a move is refused, and can be accepted",
                List.of(ClientTest.codeOf(begin("within", torn).ready()),
                        ClientTest.codeOf(
                                InventorySession.accept(mesh, Scope.player("within"), torn.stamp, torn).ready())),
                List.of("SAVE_UNVERIFIABLE", "succeeded with null"));
    }

    private static void failingInventory() throws Exception {
        Pocket pocket = new Pocket(Map.of());
        mesh.storage("failing").deposit(GOLD, 50);
        InventorySession session = open("failing", pocket);
        pocket.throwsAfterInsert = true;
        ClientTest.await(session.storage("failing").take(GOLD, 5));
        ClientTest.await(session.storage("failing").take(GOLD, 5));
        ClientTest.check("an inventory that throws is counted", both("failing", pocket), List.of(10L, 40L));
        pocket.throwsAfterInsert = false;
        CompletableFuture<Long> taken = session.storage("failing").take(GOLD, 5);
        pocket.refusesStamps = true;
        ClientTest.check("a refused stamp ends the session", ClientTest.codeOf(taken), "SCOPE_CLOSED");
        Pocket loaded = pocket.saved();
        open("failing", loaded);
        ClientTest.check("and the previous one is still right", both("failing", loaded), List.of(10L, 40L));
    }

    private static void trades() throws Exception {
        Pocket pocket = new Pocket(Map.of(GOLD_KEY, 12L));
        mesh.storage("shop").deposit(GEM, 1);
        SessionStorage shop = open("shop", pocket).storage("shop");
        ClientTest.await(shop.trade(Map.of(GOLD, 5L), Map.of(GEM, 1L)));
        String soldOut = ClientTest.codeOf(shop.trade(Map.of(GOLD, 5L), Map.of(GEM, 1L)));
        String tooDear = ClientTest.codeOf(shop.trade(Map.of(GOLD, 8L), Map.of()));
        ClientTest.check("a trade happens whole or not at all",
                List.of(soldOut, tooDear, pocket.count(GEM), both("shop", pocket)),
                List.of("TRADE_REFUSED", "TRADE_REFUSED", 1L, List.of(7L, 5L)));
    }

    private static void transfers() throws Exception {
        WorldPosition place = new WorldPosition("belt", new Position(0, 0, 0));
        UUID anchor = UUID.randomUUID();
        UUID input = UUID.randomUUID();
        UUID output = UUID.randomUUID();
        mesh.anchors().create(Anchor.of(anchor, "belt", place));
        Entities<ContainerTransfer> transfers = mesh.containerTransfers();
        transfers.create(ContainerTransfer.of(input, anchor, place, Direction.INPUT).withPace(10, true));
        ClientTest.await(transfers.create(ContainerTransfer.of(output, anchor, place, Direction.OUTPUT)));
        Pocket pocket = new Pocket(Map.of(GOLD_KEY, 64L));
        mesh.storage("belt").deposit(GEM, 9);
        InventorySession session = open("belt", pocket);
        ClientTest.await(session.transfer(input).offer(Map.of(GOLD, 64L)));
        ClientTest.check("an input keeps to its rate", both("belt", pocket), List.of(54L, 10L));
        pocket.size = 57;
        ClientTest.await(session.transfer(output).fetch(Map.of(GOLD, 54L), 0));
        ClientTest.check("an output delivers what fits", both("belt", pocket), List.of(57L, 7L));
    }

    private static final class Level implements SaveSession.Handler<Integer> {
        int level;
        volatile SaveSession.Save<Integer> stored = new SaveSession.Save<>(30, null);

        @Override
        public Optional<SaveSession.Save<Integer>> read() {
            return Optional.of(stored);
        }

        @Override
        public void apply(Integer state) {
            level = state;
        }

        @Override
        public void correct(SaveSession.Correction correction) {
            level += (int) correction.amount();
        }

        @Override
        public Integer snapshot() {
            return level;
        }

        @Override
        public void write(SaveSession.Save<Integer> save) {
            stored = save;
        }
    }

    private static void manualSaves() throws Exception {
        Scope scope = Scope.player("manual");
        Level player = new Level();
        SaveSession<Integer> session = ClientTest.await(SaveSession.open(mesh, scope, player));
        String first = player.stored.mark();
        ClientTest.await(session.save());
        ClientTest.check("a save without a mark opens, and an idle one keeps its mark",
                player.stored, new SaveSession.Save<>(30, first));
        session.run(() -> mesh.storage("manual").in(scope).deposit(GOLD, 7).thenRun(() -> player.level -= 7));
        session.close();
        ClientTest.await(SaveSession.open(mesh, scope, player));
        ClientTest.check("a login waits for the save of the logout", player.level, 23);
        ClientTest.await(mesh.storage("manual").in(scope).deposit(GOLD, 5));
        ClientTest.await(mesh.storage("manual").take(GOLD, 9));
        ClientTest.await(SaveSession.open(mesh, scope, player));
        ClientTest.check("what cannot be undone is corrected", player.level, 21);

        ClientTest.await(mesh.storage("manual").in(scope).deposit(GOLD, 5));
        Pocket pocket = new Pocket(Map.of());
        pocket.stamp = player.stored.mark();
        open("manual", pocket);
        ClientTest.check("its mark serves as a stamp", both("manual", pocket), List.of(0L, 0L));
    }

    private static InventorySession begin(String name, Pocket pocket) {
        return InventorySession.open(mesh, Scope.player(name), pocket.stamp, pocket);
    }

    private static InventorySession open(String name, Pocket pocket) throws Exception {
        InventorySession session = begin(name, pocket);
        ClientTest.await(session.ready());
        return session;
    }

    /** The gold in the inventory, and in the storage. */
    private static List<Long> both(String storage, Pocket pocket) throws Exception {
        return List.of(pocket.count(GOLD), ClientTest.await(mesh.storage(storage).quantity(GOLD)));
    }
}
