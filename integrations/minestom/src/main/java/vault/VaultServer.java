package vault;

import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Supplier;
import net.minestom.server.MinecraftServer;
import net.minestom.server.coordinate.Pos;
import net.minestom.server.entity.ItemEntity;
import net.minestom.server.entity.Player;
import net.minestom.server.event.item.ItemDropEvent;
import net.minestom.server.event.item.PickupItemEvent;
import net.minestom.server.event.player.AsyncPlayerConfigurationEvent;
import net.minestom.server.instance.InstanceContainer;
import net.minestom.server.instance.LightingChunk;
import net.minestom.server.instance.block.Block;
import net.minestom.server.item.ItemStack;
import net.minestom.server.item.Material;
import net.minestom.server.timer.TaskSchedule;
import silomesh.EmbeddedNode;
import silomesh.SaveStore;
import silomesh.Scope;
import silomesh.SiloMeshClient;
import silomesh.SiloMeshException;
import silomesh.TickExecutor;

/**
 * The least server that has a vault: a flat world. It reads the variables INVITE and PLAYERS and its {@link Settings},
 * and runs each line of its console as a command of silo-mesh.
 */
public record VaultServer(EmbeddedNode node, SiloMeshClient mesh, Vault vault) {
    private static final AtomicBoolean HAS_SAVED = new AtomicBoolean();

    public static void main(String[] arguments) throws Exception {
        VaultServer server =
                start(playerStore(), () -> List.of(ItemStack.of(Material.DIAMOND, 64)), Vault.TAKE_OVER_SILENT_AFTER);
        for (String line = IO.readln(); line != null; line = IO.readln()) {
            if (line.strip().equals("stop")) {
                // As a command of silo-mesh, it would leave the game running without its node.
                System.exit(server.savePlayers() ? 0 : 1);
            }
            try {
                IO.println(server.node().command(line.strip().split("\\s+")));
            } catch (SiloMeshException refused) {
                IO.println(refused.getMessage());
            }
        }
    }

    /** PLAYERS is a folder, or the JDBC URL of MariaDB or PostgreSQL. */
    static SaveStore playerStore() throws Exception {
        String place = System.getenv().getOrDefault("PLAYERS", "../players");
        if (place.contains("://") && !place.startsWith("jdbc:")) {
            throw new IllegalArgumentException("PLAYERS: a URL must begin with jdbc:mariadb: or jdbc:postgresql:");
        }
        SaveStore store = place.startsWith("jdbc:")
                ? SaveStore.jdbc(place, new Properties(), "vault_players")
                : SaveStore.folder(Path.of(place));
        // A wrong URL should stop the start, and not the first player's login.
        store.read(Scope.player("nobody"));
        return store;
    }

    static VaultServer start(SaveStore store, Supplier<List<ItemStack>> starterKit, Duration takeOverSilentAfter)
            throws Exception {
        Settings settings = Settings.of(System.getenv());
        EmbeddedNode node =
                EmbeddedNode.start(Path.of("silo-mesh"), System.getenv("INVITE"), Map.of("confirm_moves", "true"));
        TickExecutor game = new TickExecutor();
        SiloMeshClient mesh = node.client("vault", game);
        mesh.lendStore(store);
        game.await(mesh.connect(), Duration.ofMinutes(1));

        // Minestom's own shutdown hook would end the ticks before the players are saved.
        System.setProperty("minestom.shutdown-on-signal", "false");
        MinecraftServer server = MinecraftServer.init(settings.auth());
        MinecraftServer.getSchedulerManager().buildTask(game::runPending).repeat(TaskSchedule.nextTick()).schedule();
        VaultServer started = new VaultServer(node, mesh, new Vault(mesh, store, starterKit.get(), takeOverSilentAfter));
        createWorld(settings.allowsDrops());
        Runtime.getRuntime().addShutdownHook(new Thread(() -> {
            started.savePlayers();
            MinecraftServer.stopCleanly();
            node.close();
        }));
        server.start(settings.address());
        return started;
    }

    /** Returns false if a save is missing. It prints that, because the log may be closed during a shutdown. */
    private boolean savePlayers() {
        List<String> unsaved = HAS_SAVED.getAndSet(true) ? List.of() : vault.stop();
        if (!unsaved.isEmpty()) {
            System.err.println("These players were not saved, and will go on from an earlier save: " + String.join(", ", unsaved));
        }
        return unsaved.isEmpty();
    }

    private static void createWorld(boolean allowsDrops) {
        InstanceContainer world = MinecraftServer.getInstanceManager().createInstanceContainer();
        world.setChunkSupplier(LightingChunk::new);
        world.setGenerator(unit -> unit.modifier().fillHeight(0, 4, Block.GRASS_BLOCK));
        MinecraftServer.getGlobalEventHandler()
                .addListener(AsyncPlayerConfigurationEvent.class, event -> {
                    event.setSpawningInstance(world);
                    event.getPlayer().setRespawnPoint(new Pos(8, 4, 8));
                })
                .addListener(ItemDropEvent.class, event -> {
                    // This world is not saved, so what lies in it is lost at a stop.
                    event.setCancelled(event.isCancelled() || !allowsDrops);
                    if (!event.isCancelled()) {
                        ItemEntity dropped = new ItemEntity(event.getItemStack());
                        dropped.setPickupDelay(Duration.ofSeconds(2));
                        dropped.setInstance(world, event.getPlayer().getPosition());
                    }
                })
                .addListener(PickupItemEvent.class, event -> {
                    if (!event.isCancelled() && event.getLivingEntity() instanceof Player player) {
                        event.setCancelled(!player.getInventory().addItemStack(event.getItemStack()));
                    }
                });
    }
}
