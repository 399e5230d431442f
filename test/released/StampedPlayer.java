import java.lang.reflect.Method;
import java.net.URI;
import java.nio.file.Path;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import silomesh.Inventory;
import silomesh.InventorySession;
import silomesh.Item;
import silomesh.Scope;
import silomesh.SiloMeshClient;

/**
 * A plugin for every client since 0.3.0. Without a stamp it saves a player who is owed gold, makes one more move, and dies.
 * With that stamp it logs the player in again.
 */
final class StampedPlayer implements Inventory {
    private static final Item GOLD = Item.of("minecraft:gold");
    private static final ExecutorService GAME = Executors.newSingleThreadExecutor();
    private static SiloMeshClient mesh;
    private volatile long gold;
    private volatile long size = Long.MAX_VALUE;
    private volatile String stamp;

    public static void main(String[] words) throws Exception {
        mesh = new SiloMeshClient(URI.create(words[0]), Path.of(words[1]), "test", GAME);
        await(mesh::connect);
        reportAutosave();
        String saved = words.length > 2 ? words[2] : null;
        StampedPlayer player = new StampedPlayer();
        player.gold = saved == null ? 0 : 4;
        InventorySession session = GAME.submit(() -> InventorySession.open(mesh, Scope.player("steve"), saved, player)).get();
        await(session::ready);
        if (saved == null) {
            await(() -> {
                var taken = session.storage("vault").take(GOLD, 10);
                player.size = 4;
                return taken;
            });
            System.out.println(player.stamp);
            await(() -> session.storage("vault").insert(GOLD, 3));
        } else {
            System.out.println(player.gold);
        }
        Runtime.getRuntime().halt(0);
    }

    /** A client before 1.0 lacks that call. */
    private static void reportAutosave() throws Exception {
        Supplier<CompletableFuture<Set<Scope>>> write = () -> CompletableFuture.completedFuture(Set.of());
        for (Method method : SiloMeshClient.class.getMethods()) {
            if (method.getName().equals("autosave")) {
                method.invoke(mesh, write);
            }
        }
    }

    private static <T> T await(Supplier<CompletableFuture<T>> call) throws Exception {
        CompletableFuture<T> result = GAME.submit(call::get).get();
        GAME.execute(mesh::flush);
        return result.get(45, TimeUnit.SECONDS);
    }

    @Override
    public long count(Item item) {
        return gold;
    }

    @Override
    public long extract(Item item, long most) {
        gold -= most;
        return most;
    }

    @Override
    public long insert(Item item, long most) {
        long added = Math.min(most, spaceFor(item));
        gold += added;
        return added;
    }

    @Override
    public long spaceFor(Item item) {
        return Math.max(0, size - gold);
    }

    @Override
    public void keep(String next) {
        stamp = next;
    }

    @Override
    public CompletableFuture<?> save() {
        return CompletableFuture.completedFuture(null);
    }
}
