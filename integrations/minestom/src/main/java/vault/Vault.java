package vault;

import static net.minestom.server.utils.inventory.PlayerInventoryUtils.CRAFT_RESULT;

import java.lang.System.Logger.Level;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.locks.LockSupport;
import net.minestom.server.MinecraftServer;
import net.minestom.server.command.CommandSender;
import net.minestom.server.command.builder.Command;
import net.minestom.server.command.builder.arguments.ArgumentType;
import net.minestom.server.entity.Player;
import net.minestom.server.event.inventory.InventoryCloseEvent;
import net.minestom.server.event.inventory.InventoryOpenEvent;
import net.minestom.server.event.inventory.InventoryPreClickEvent;
import net.minestom.server.event.item.ItemDropEvent;
import net.minestom.server.event.item.PickupItemEvent;
import net.minestom.server.event.player.PlayerDeathEvent;
import net.minestom.server.event.player.PlayerDisconnectEvent;
import net.minestom.server.event.player.PlayerSpawnEvent;
import net.minestom.server.event.trait.CancellableEvent;
import net.minestom.server.inventory.PlayerInventory;
import net.minestom.server.inventory.click.Click;
import net.minestom.server.item.ItemStack;
import net.minestom.server.timer.TaskSchedule;
import silomesh.InventorySession;
import silomesh.SaveStore;
import silomesh.Scope;
import silomesh.SessionBuilder;
import silomesh.SiloMeshClient;
import silomesh.StorageView;

/** Loads and saves the inventories of all players, and gives them {@code /vault}, a chest that all servers share. */
public final class Vault implements AutoCloseable {
    static final String STORAGE = "vault";
    static final Duration TAKE_OVER_SILENT_AFTER = Duration.ofMinutes(1);
    private static final System.Logger LOG = System.getLogger("vault");
    private static final Duration TAKE_OVER_AFTER = Duration.ofSeconds(3);
    private static final Duration LAST_SAVES_WITHIN = Duration.ofSeconds(10);
    private static final String STOPPING = "The server stops.";

    private final SiloMeshClient mesh;
    private final SaveStore store;
    private final List<ItemStack> starterKit;
    private final Duration takeOverSilentAfter;
    private final StorageView view;
    /** A player is removed from both when the session has ended. */
    final Map<Player, InventorySession> sessions = new ConcurrentHashMap<>();
    final Map<Player, PlayerItems> items = new ConcurrentHashMap<>();
    /** The players whose window is being closed for their last save, which may still drop what does not fit. */
    private final Set<Player> leaving = ConcurrentHashMap.newKeySet();
    /** The names of the players whose last save is missing. */
    private final Map<Scope, String> names = new ConcurrentHashMap<>();
    private volatile boolean isStopping;

    /**
     * Call it before the server starts, and before you add listeners for drops, pickups, deaths and clicks, which then have to
     * skip a cancelled event. All servers need the same store.
     */
    public Vault(SiloMeshClient mesh, SaveStore store, List<ItemStack> starterKit) {
        this(mesh, store, starterKit, TAKE_OVER_SILENT_AFTER);
    }

    Vault(SiloMeshClient mesh, SaveStore store, List<ItemStack> starterKit, Duration takeOverSilentAfter) {
        this.mesh = mesh;
        this.store = store;
        this.starterKit = starterKit;
        this.takeOverSilentAfter = takeOverSilentAfter;
        view = mesh.storage(STORAGE).view();
        view.onChange(() -> sessions.keySet().forEach(Vault::redraw));

        Command command = new Command("vault");
        var words = ArgumentType.StringArray("search").setDefaultValue(new String[0]);
        command.addSyntax((sender, context) -> open(sender, String.join(" ", context.get(words))), words);
        MinecraftServer.getCommandManager().register(command);
        MinecraftServer.getGlobalEventHandler()
                .addListener(PlayerSpawnEvent.class, this::logIn)
                .addListener(PlayerDisconnectEvent.class, event -> logOut(event.getPlayer()))
                .addListener(PlayerDeathEvent.class, event -> die(event.getPlayer()))
                .addListener(InventoryOpenEvent.class, event -> putAway(event.getPlayer()))
                .addListener(InventoryCloseEvent.class, event -> putAway(event.getPlayer()))
                .addListener(InventoryPreClickEvent.class, this::click)
                .addListener(ItemDropEvent.class, event -> exchangeWithWorld(event.getPlayer(), event))
                .addListener(PickupItemEvent.class, event -> {
                    if (event.getLivingEntity() instanceof Player player) {
                        exchangeWithWorld(player, event);
                    }
                });
    }

    /**
     * Kicks the players and waits for their last saves. Call it while the server still ticks, from another thread.
     *
     * @return the players whose last save is not stored, and who will go on from an earlier one
     */
    public List<String> stop() {
        isStopping = true;
        sessions.keySet().forEach(player -> player.kick(STOPPING));
        long endNanos = System.nanoTime() + LAST_SAVES_WITHIN.toNanos();
        while (!unsaved().isEmpty() && System.nanoTime() - endNanos < 0) {
            LockSupport.parkNanos(Duration.ofMillis(20).toNanos());
        }
        return unsaved();
    }

    /** Like {@link #stop}, but logs the players. */
    @Override
    public void close() {
        stop().forEach(name -> LOG.log(Level.ERROR, "the last save of " + name + " is not stored"));
    }

    private List<String> unsaved() {
        Map<Scope, String> found = new HashMap<>();
        sessions.keySet().forEach(player -> found.put(scopeOf(player), player.getUsername()));
        mesh.unsaved().forEach(scope -> found.putIfAbsent(scope, names.getOrDefault(scope, scope.id())));
        return found.values().stream().sorted().toList();
    }

    private void logIn(PlayerSpawnEvent event) {
        Player player = event.getPlayer();
        // Even a first spawn recurs after a reconfiguration, and it may follow the disconnection.
        if (sessions.containsKey(player) || !player.isOnline()) {
            return;
        }
        if (isStopping) {
            player.kick(STOPPING);
            return;
        }
        PlayerItems own = new PlayerItems(player.getInventory(), starterKit, () -> leave(player));
        // The player's scheduler follows the player to the thread of any instance.
        SessionBuilder builder = InventorySession.builder(mesh, scopeOf(player))
                .executor(player.scheduler())
                .requireThread(() -> isOnThreadOf(player))
                .takeOverAfter(TAKE_OVER_AFTER)
                .takeOverSilentAfter(takeOverSilentAfter)
                .onSaveFailed(failure -> {
                    if (failure.failures() == 1 && !failure.isLast()) {
                        player.sendMessage("Your inventory cannot be saved at the moment.");
                    }
                });
        InventorySession session = builder.load(store, own);
        items.put(player, own);
        sessions.put(player, session);
        session.ready().thenRun(() -> welcome(player, session, own));
        session.ended().whenComplete((_, failure) -> {
            if (failure != null) {
                // A kick takes a tick, in which the player could part with what the next server has loaded.
                own.clear();
                LOG.log(Level.WARNING, player.getUsername() + " (" + player.getUuid() + "): " + failure);
                player.kick(Messages.ofEndedSession(failure));
            }
            names.put(scopeOf(player), player.getUsername());
            names.keySet().retainAll(Set.copyOf(mesh.unsaved()));
            items.remove(player);
            sessions.remove(player);
        });
    }

    private static void welcome(Player player, InventorySession session, PlayerItems own) {
        if (session.wasTakenOver()) {
            player.sendMessage("Your previous server does not answer, so you continue from your last save.");
        }
        player.getInventory().update();
        player.sendMessage("Your inventory is loaded. Try /vault");
        player.scheduler().submitTask(() -> {
            if (!session.isReady()) {
                return TaskSchedule.stop();
            }
            own.giveWaiting();
            return TaskSchedule.nextTick();
        });
    }

    private void logOut(Player player) {
        InventorySession session = sessions.get(player);
        PlayerItems own = items.get(player);
        if (session == null || own == null) {
            return;
        }
        if (isOnThreadOf(player)) {
            session.close();
            own.clear();
        } else {
            // A player who leaves during a reconfiguration is reported by the thread of the connection.
            player.acquirable().sync(this::logOut);
        }
    }

    /** The owner of another window gives its stacks back when it is closed, and Minestom does not tell it of a logout. */
    private void leave(Player player) {
        leaving.add(player);
        try {
            closeWindow(player);
        } finally {
            leaving.remove(player);
        }
    }

    /** A server's own listener finds all stacks in the slots afterwards, whether it drops them or not. */
    private void die(Player player) {
        closeWindow(player);
        putAway(player);
        saveSoon(player);
    }

    /** Loading the save would overwrite a stack that was picked up before, and the last one has any that is dropped after it. */
    private void exchangeWithWorld(Player player, CancellableEvent event) {
        if (readySession(player).isEmpty() && !leaving.contains(player)) {
            event.setCancelled(true);
        } else {
            saveSoon(player);
        }
    }

    /** A crash doubles or loses what has changed hands since the last save. Minestom changes the slots after its event. */
    private void saveSoon(Player player) {
        player.scheduler().scheduleNextTick(() -> readySession(player).ifPresent(InventorySession::save));
    }

    private void putAway(Player player) {
        Optional.ofNullable(items.get(player)).ifPresent(PlayerItems::putAway);
    }

    private void open(CommandSender sender, String search) {
        if (sender instanceof Player player) {
            readySession(player).ifPresentOrElse(session -> {
                // Minestom does not tell the owner of a window that another one replaces it.
                if (!(player.getOpenInventory() instanceof VaultWindow)) {
                    closeWindow(player);
                }
                player.openInventory(new VaultWindow(player, session.storage(STORAGE), view, search));
            }, () -> player.sendMessage("Please wait for your inventory."));
        }
    }

    private Optional<InventorySession> readySession(Player player) {
        return Optional.ofNullable(sessions.get(player)).filter(InventorySession::isReady);
    }

    private void click(InventoryPreClickEvent event) {
        if (readySession(event.getPlayer()).isEmpty() || fillsCraftingResult(event)) {
            event.setCancelled(true);
        } else if (event.getPlayer().getOpenInventory() instanceof VaultWindow window) {
            window.click(event);
        }
    }

    /** Minestom would let a player put a stack there, where no save has it. */
    private static boolean fillsCraftingResult(InventoryPreClickEvent event) {
        boolean isAimed = event.getClick() instanceof Click.Drag drag
                ? drag.slots().contains(CRAFT_RESULT)
                : event.getSlot() == CRAFT_RESULT;
        return isAimed && event.getInventory() instanceof PlayerInventory own && own.getItemStack(CRAFT_RESULT).isAir();
    }

    private static Scope scopeOf(Player player) {
        return Scope.player(player.getUuid().toString());
    }

    private static boolean isOnThreadOf(Player player) {
        return player.acquirable().assignedThread() == null || player.acquirable().isOwned();
    }

    private static void closeWindow(Player player) {
        if (player.getOpenInventory() != null) {
            player.closeInventory();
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
