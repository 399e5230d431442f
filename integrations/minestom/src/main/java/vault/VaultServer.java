package vault;

import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.function.Supplier;
import net.minestom.server.Auth;
import net.minestom.server.MinecraftServer;
import net.minestom.server.coordinate.Pos;
import net.minestom.server.event.item.ItemDropEvent;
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
 * The least server that has a vault: a flat world on loopback, without authentication. It reads the variables INVITE,
 * PORT and PLAYERS, and runs each line of its console as a command of silo-mesh.
 */
public record VaultServer(EmbeddedNode node, SiloMeshClient mesh, Vault vault) {
    public static void main(String[] arguments) throws Exception {
        EmbeddedNode node = start(playerStore(), () -> List.of(ItemStack.of(Material.DIAMOND, 64))).node();
        for (String line = IO.readln(); line != null; line = IO.readln()) {
            if (line.strip().equals("stop")) {
                // As a command of silo-mesh, it would leave the game running without its node.
                System.exit(0);
            }
            try {
                IO.println(node.command(line.strip().split("\\s+")));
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

    static VaultServer start(SaveStore store, Supplier<List<ItemStack>> starterKit) throws Exception {
        EmbeddedNode node =
                EmbeddedNode.start(Path.of("silo-mesh"), System.getenv("INVITE"), Map.of("confirm_moves", "true"));
        TickExecutor game = new TickExecutor();
        SiloMeshClient mesh = node.client("vault", game);
        game.await(mesh.connect(), Duration.ofMinutes(1));

        // Minestom's own shutdown hook would end the ticks before the players are saved.
        System.setProperty("minestom.shutdown-on-signal", "false");
        MinecraftServer server = MinecraftServer.init(new Auth.Offline());
        MinecraftServer.getSchedulerManager().buildTask(game::runPending).repeat(TaskSchedule.nextTick()).schedule();
        createWorld();
        Vault vault = new Vault(mesh, store, starterKit.get());
        Runtime.getRuntime().addShutdownHook(new Thread(() -> {
            vault.close();
            MinecraftServer.stopCleanly();
            node.close();
        }));
        server.start("127.0.0.1", Integer.parseInt(System.getenv().getOrDefault("PORT", "25565")));
        return new VaultServer(node, mesh, vault);
    }

    private static void createWorld() {
        InstanceContainer world = MinecraftServer.getInstanceManager().createInstanceContainer();
        world.setChunkSupplier(LightingChunk::new);
        world.setGenerator(unit -> unit.modifier().fillHeight(0, 4, Block.GRASS_BLOCK));
        MinecraftServer.getGlobalEventHandler()
                .addListener(AsyncPlayerConfigurationEvent.class, event -> {
                    event.setSpawningInstance(world);
                    event.getPlayer().setRespawnPoint(new Pos(8, 4, 8));
                })
                // This world is not saved, so an item that is dropped in it would be lost.
                .addListener(ItemDropEvent.class, event -> event.setCancelled(true));
    }
}
