import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import silomesh.Inventory;
import silomesh.InventorySession;
import silomesh.Item;
import silomesh.Scope;
import silomesh.SessionStorage;
import silomesh.SiloMeshClient;

/** A plugin's chest: a player moves items between an inventory and a storage that all servers share. */
public final class SharedChest implements Inventory {
    /** Stands for the engine's player, whose items and plugin data are saved together. */
    public static class Player {
        public final Map<String, Long> items = new HashMap<>();
        public String stamp;
        private final Thread thread = Thread.currentThread();

        /** Stands for the engine's own test, such as {@code Bukkit.isPrimaryThread()}. */
        public boolean isOnGameThread() {
            return Thread.currentThread() == thread;
        }

        /** Stands for making the engine's stack from the item's id, components and bytes. */
        public String kindOf(Item item) {
            return item.kind();
        }

        /** Writes the player to disk. */
        public void save() {}

        /** Disconnects the player, and tells the operator why. */
        public void kick(Throwable reason) {}
    }

    public final InventorySession session;
    public final SessionStorage vault;
    private final Player player;

    /** Call it when the player logs in, and {@code session.close()} when he logs out. The plugin also reports each autosave. */
    public SharedChest(SiloMeshClient mesh, String id, Player player) {
        this.player = player;
        session = InventorySession.builder(mesh, Scope.player(id))
                .requireThread(player::isOnGameThread)
                .open(player.stamp, this);
        vault = session.storage("vault");
        session.ended().exceptionally(failure -> {
            player.kick(failure);
            return null;
        });
    }

    @Override
    public long count(Item item) {
        return player.items.getOrDefault(player.kindOf(item), 0L);
    }

    @Override
    public long extract(Item item, long most) {
        player.items.merge(player.kindOf(item), -most, Long::sum);
        return most;
    }

    @Override
    public long insert(Item item, long most) {
        player.items.merge(player.kindOf(item), most, Long::sum);
        return most;
    }

    @Override
    public void keep(String stamp) {
        player.stamp = stamp;
    }

    @Override
    public CompletableFuture<?> save() {
        player.save();
        return CompletableFuture.completedFuture(null);
    }
}
