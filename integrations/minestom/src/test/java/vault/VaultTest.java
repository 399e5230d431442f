package vault;

import static net.minestom.server.utils.inventory.PlayerInventoryUtils.CRAFT_RESULT;
import static net.minestom.server.utils.inventory.PlayerInventoryUtils.CRAFT_SLOT_1;
import static org.junit.jupiter.api.Assertions.assertAll;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.SocketAddress;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.function.BooleanSupplier;
import net.minestom.server.MinecraftServer;
import net.minestom.server.entity.Player;
import net.minestom.server.event.Event;
import net.minestom.server.event.inventory.InventoryCloseEvent;
import net.minestom.server.event.inventory.InventoryPreClickEvent;
import net.minestom.server.event.item.ItemDropEvent;
import net.minestom.server.event.player.PlayerDeathEvent;
import net.minestom.server.event.player.PlayerSpawnEvent;
import net.minestom.server.inventory.Inventory;
import net.minestom.server.inventory.InventoryType;
import net.minestom.server.inventory.click.Click;
import net.minestom.server.item.ItemStack;
import net.minestom.server.item.Material;
import net.minestom.server.network.packet.server.SendablePacket;
import net.minestom.server.network.player.GameProfile;
import net.minestom.server.network.player.PlayerConnection;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import silomesh.EmbeddedNode;
import silomesh.InventorySession;
import silomesh.SaveStore;
import silomesh.Scope;
import silomesh.SiloMeshClient;
import silomesh.TickExecutor;

/** The server drops the inventory at a death, and returns the stack in a workbench when that is closed. */
@Timeout(300)
final class VaultTest {
    private static final ItemStack DIAMONDS = ItemStack.of(Material.DIAMOND, 64);
    private static final TickExecutor GAME = new TickExecutor();
    private static EmbeddedNode node;
    private static SiloMeshClient mesh;

    private static final class Silent extends PlayerConnection {
        @Override
        public void sendPacket(SendablePacket packet) {}

        @Override
        public SocketAddress getRemoteAddress() {
            return InetSocketAddress.createUnresolved("localhost", 0);
        }
    }

    private final UUID id = UUID.randomUUID();
    private final List<Player> players = new ArrayList<>();
    private final List<ItemStack> ground = new ArrayList<>();
    private Vault vault;
    private boolean allowsDrops = true;
    private volatile boolean isStoreDown;

    @BeforeAll
    static void startNode(@TempDir Path folder) throws Exception {
        node = EmbeddedNode.start(folder, EmbeddedNode.FOUND);
        mesh = node.client("vault", GAME);
        GAME.await(mesh.connect(), Duration.ofMinutes(2));
    }

    @AfterAll
    static void stopNode() {
        node.close();
    }

    @BeforeEach
    void startServer(@TempDir Path folder) {
        MinecraftServer.init();
        SaveStore files = SaveStore.folder(folder);
        vault = new Vault(mesh, new SaveStore() {
            @Override
            public Optional<Save> read(Scope scope) throws Exception {
                return files.read(scope);
            }

            @Override
            public boolean write(Scope scope, Save save, String replaces) throws Exception {
                if (isStoreDown) {
                    throw new IOException("the store is away on purpose");
                }
                return files.write(scope, save, replaces);
            }
        }, List.of(DIAMONDS));
        MinecraftServer.getGlobalEventHandler()
                .addListener(ItemDropEvent.class, event -> {
                    event.setCancelled(event.isCancelled() || !allowsDrops);
                    if (!event.isCancelled()) {
                        ground.add(event.getItemStack());
                    }
                })
                .addListener(PlayerDeathEvent.class, event -> {
                    ground.addAll(List.of(event.getPlayer().getInventory().getItemStacks()));
                    event.getPlayer().getInventory().clear();
                })
                .addListener(InventoryCloseEvent.class, event -> {
                    if (event.getInventory() instanceof Inventory bench && bench.getInventoryType() == InventoryType.CRAFTING) {
                        event.getPlayer().getInventory().addItemStack(bench.getItemStack(1));
                        bench.clear();
                    }
                });
    }

    @Test
    void aConnectionHasOneSessionAndALostOneHasNone() throws Exception {
        Player stays = logIn();
        InventorySession session = vault.sessions.get(stays);
        spawn(stays);
        Player leaves = new Player(new Silent(), new GameProfile(UUID.randomUUID(), "bob"));
        leaves.getPlayerConnection().disconnect();
        spawn(leaves);
        assertAll(() -> assertSame(session, vault.sessions.get(stays)), () -> assertNull(vault.sessions.get(leaves)));
        logOut(stays);
    }

    @Test
    void everyPlaceIsCountedOnceAtEveryEvent() throws Exception {
        Player player = logIn();
        for (String place : List.of("cursor", "grid", "bench")) {
            for (String event : List.of("logout", "second login", "death", "open", "open and close")) {
                ground.clear();
                player.getInventory().clear();
                Inventory bench = new Inventory(InventoryType.CRAFTING, "Bench");
                player.openInventory(bench);
                switch (place) {
                    case "cursor" -> player.getInventory().setCursorItem(DIAMONDS);
                    case "bench" -> bench.setItemStack(1, DIAMONDS);
                    default -> {
                        player.getInventory().setItemStack(CRAFT_SLOT_1, DIAMONDS);
                        player.getInventory().setItemStack(CRAFT_RESULT, event.equals("death") ? ItemStack.AIR : DIAMONDS);
                    }
                }
                if (event.equals("death")) {
                    player.kill();
                } else if (event.startsWith("open")) {
                    MinecraftServer.getCommandManager().execute(player, "vault");
                    assertTrue(player.getOpenInventory() instanceof VaultWindow);
                }
                if (event.endsWith("close")) {
                    player.closeInventory();
                }
                Player earlier = player;
                if (!event.equals("second login")) {
                    logOut(earlier);
                }
                player = logIn();
                assertFalse(earlier.dropItem(DIAMONDS), "a player without a session drops nothing");
                earlier.remove();
                assertEquals(64, diamondsOf(player) + diamondsIn(ground), "the " + place + " at " + event);
            }
        }
        logOut(player);
    }

    @Test
    void aLiftedStackThatFitsNowhereWaitsForSpace() throws Exception {
        allowsDrops = false;
        Player player = logIn();
        for (int slot = 0; slot < player.getInventory().getInnerSize(); slot++) {
            player.getInventory().setItemStack(slot, ItemStack.of(Material.DIRT, 64));
        }
        player.openInventory(new Inventory(InventoryType.CHEST_3_ROW, "Chest"));
        player.getInventory().setCursorItem(DIAMONDS);
        MinecraftServer.getCommandManager().execute(player, "vault");
        player.closeInventory();
        logOut(player);
        Player next = logIn();
        assertEquals(0, diamondsOf(next));
        next.getInventory().setItemStack(3, ItemStack.AIR);
        until(() -> diamondsOf(next) == 64);
        logOut(next);
    }

    @Test
    void nothingCanBePutInThePlaceOfTheCraftingResult() throws Exception {
        Player player = logIn();
        for (Click click : List.of(new Click.Left(CRAFT_RESULT), new Click.LeftDrag(List.of(1, CRAFT_RESULT)), new Click.Left(1))) {
            InventoryPreClickEvent event = new InventoryPreClickEvent(player.getInventory(), player, click);
            call(event);
            assertEquals(!click.equals(new Click.Left(1)), event.isCancelled());
        }
        logOut(player);
    }

    @Test
    void aStopNamesThePlayersWhoAreNotSaved() throws Exception {
        Player player = logIn();
        isStoreDown = true;
        player.remove();
        assertEquals(List.of("ann"), stop());
        isStoreDown = false;
        assertEquals(List.of(), stop());
    }

    private List<String> stop() throws Exception {
        CompletableFuture<List<String>> stopped = CompletableFuture.supplyAsync(vault::stop);
        until(stopped::isDone);
        return stopped.get();
    }

    private Player logIn() throws Exception {
        Player player = new Player(new Silent(), new GameProfile(id, "ann"));
        players.add(player);
        spawn(player);
        until(vault.sessions.get(player)::isReady);
        return player;
    }

    private void logOut(Player player) throws Exception {
        player.remove();
        until(() -> !vault.sessions.containsKey(player));
    }

    private void until(BooleanSupplier isSo) throws InterruptedException {
        while (!isSo.getAsBoolean()) {
            GAME.runPending();
            players.forEach(player -> player.scheduler().processTick());
            Thread.sleep(10);
        }
    }

    private static int diamondsOf(Player player) {
        return diamondsIn(Arrays.asList(player.getInventory().getItemStacks()));
    }

    private static int diamondsIn(List<ItemStack> stacks) {
        return stacks.stream().filter(DIAMONDS::isSimilar).mapToInt(ItemStack::amount).sum();
    }

    private static void spawn(Player player) {
        call(new PlayerSpawnEvent(player, MinecraftServer.getInstanceManager().createInstanceContainer(), true));
    }

    private static void call(Event event) {
        MinecraftServer.getGlobalEventHandler().call(event);
    }
}
