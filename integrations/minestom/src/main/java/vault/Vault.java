package vault;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import net.minestom.server.MinecraftServer;
import net.minestom.server.command.CommandSender;
import net.minestom.server.command.builder.Command;
import net.minestom.server.command.builder.arguments.ArgumentType;
import net.minestom.server.entity.Player;
import net.minestom.server.event.inventory.InventoryPreClickEvent;
import net.minestom.server.event.item.PickupItemEvent;
import net.minestom.server.event.player.PlayerDisconnectEvent;
import net.minestom.server.event.player.PlayerSpawnEvent;
import net.minestom.server.item.ItemStack;
import silomesh.InventorySession;
import silomesh.SaveStore;
import silomesh.Scope;
import silomesh.SiloMeshClient;
import silomesh.StorageView;

/** Loads and saves the inventories of all players, and gives them {@code /vault}, a chest that all servers share. */
public final class Vault implements AutoCloseable {
    static final String STORAGE = "vault";
    private static final System.Logger LOG = System.getLogger("vault");
    private static final Duration TAKE_OVER_AFTER = Duration.ofSeconds(3);
    private static final long LAST_SAVE_SECONDS = 10;

    private final SiloMeshClient mesh;
    private final SaveStore store;
    private final List<ItemStack> starterKit;
    private final StorageView view;
    /** A session is removed when it has ended. */
    final Map<Player, InventorySession> sessions = new ConcurrentHashMap<>();

    /** Call it before the server starts. All servers need the same store. */
    public Vault(SiloMeshClient mesh, SaveStore store, List<ItemStack> starterKit) {
        this.mesh = mesh;
        this.store = store;
        this.starterKit = starterKit;
        view = mesh.storage(STORAGE).view();
        view.onChange(() -> sessions.keySet().forEach(Vault::redraw));

        Command command = new Command("vault");
        var words = ArgumentType.StringArray("search").setDefaultValue(new String[0]);
        command.addSyntax((sender, context) -> open(sender, String.join(" ", context.get(words))), words);
        MinecraftServer.getCommandManager().register(command);
        MinecraftServer.getGlobalEventHandler()
                .addListener(PlayerSpawnEvent.class, this::logIn)
                .addListener(PlayerDisconnectEvent.class, this::logOut)
                .addListener(PickupItemEvent.class, this::pickUp)
                .addListener(InventoryPreClickEvent.class, Vault::click);
    }

    /** Kicks the players and waits for their last saves. Call it while the server still ticks, from another thread. */
    @Override
    public void close() {
        var ended = sessions.values().stream().map(InventorySession::ended).toArray(CompletableFuture[]::new);
        sessions.keySet().forEach(player -> player.kick("The server stops."));
        // The next login reconciles a save that has failed here.
        CompletableFuture.allOf(ended).orTimeout(LAST_SAVE_SECONDS, TimeUnit.SECONDS).exceptionally(_ -> null).join();
    }

    private void logIn(PlayerSpawnEvent event) {
        Player player = event.getPlayer();
        // Even a first spawn recurs after a reconfiguration, and it may follow the disconnection.
        if (sessions.containsKey(player) || !player.isOnline()) {
            return;
        }
        // The player's scheduler follows the player to the thread of any instance.
        InventorySession session = InventorySession.builder(mesh, Scope.player(player.getUuid().toString()))
                .executor(player.scheduler())
                .takeOverAfter(TAKE_OVER_AFTER)
                .refuseOutdated()
                .load(store, new PlayerItems(player.getInventory(), starterKit));
        sessions.put(player, session);
        session.ready().thenRun(() -> {
            if (session.wasTakenOver()) {
                player.sendMessage("Your previous server does not answer, so you continue from your last save.");
            }
            player.getInventory().update();
            player.sendMessage("Your inventory is loaded. Try /vault");
        });
        session.ended().whenComplete((_, failure) -> {
            sessions.remove(player);
            if (failure != null) {
                LOG.log(System.Logger.Level.WARNING, player.getUsername() + " (" + player.getUuid() + "): " + failure);
                player.kick("Your inventory is not available here. Please log in again.");
            }
        });
    }

    private void logOut(PlayerDisconnectEvent event) {
        InventorySession session = sessions.get(event.getPlayer());
        if (session != null) {
            session.close();
        }
    }

    /** Loading the save would overwrite what a player has picked up before. */
    private void pickUp(PickupItemEvent event) {
        if (event.getLivingEntity() instanceof Player player && readySession(player).isEmpty()) {
            event.setCancelled(true);
        }
    }

    private void open(CommandSender sender, String search) {
        if (sender instanceof Player player) {
            readySession(player).ifPresentOrElse(
                    session -> player.openInventory(new VaultWindow(player, session.storage(STORAGE), view, search)),
                    () -> player.sendMessage("Please wait for your inventory."));
        }
    }

    private Optional<InventorySession> readySession(Player player) {
        return Optional.ofNullable(sessions.get(player)).filter(InventorySession::isReady);
    }

    private static void click(InventoryPreClickEvent event) {
        if (event.getPlayer().getOpenInventory() instanceof VaultWindow window) {
            window.click(event);
        }
    }

    private static void redraw(Player player) {
        player.scheduler().execute(() -> {
            if (player.getOpenInventory() instanceof VaultWindow window) {
                window.draw();
            }
        });
    }
}
