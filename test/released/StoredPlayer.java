import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import silomesh.InventorySession;
import silomesh.Item;
import silomesh.SaveStore;
import silomesh.Scope;
import silomesh.SiloMeshClient;
import silomesh.StoredInventory;

/**
 * A plugin for every client since 0.4.0, whose player is saved in a folder. It logs the player in and prints the gold. With a
 * fourth argument it then inserts 4 that are saved and 30 that are not, and dies.
 */
final class StoredPlayer implements StoredInventory, SaveStore {
    private static final Item GOLD = Item.of("minecraft:gold");
    private static final ExecutorService GAME = Executors.newSingleThreadExecutor();
    private static SiloMeshClient mesh;
    private final SaveStore folder;
    private volatile long gold;

    private StoredPlayer(Path path) {
        folder = SaveStore.folder(path);
    }

    public static void main(String[] words) throws Exception {
        mesh = new SiloMeshClient(URI.create(words[0]), Path.of(words[1]), "test", GAME);
        await(mesh::connect);
        StoredPlayer player = new StoredPlayer(Path.of(words[2]));
        Scope steve = Scope.player("steve");
        InventorySession session = GAME.submit(() -> InventorySession.builder(mesh, steve)
                .takeOverAfter(Duration.ofSeconds(2)).load(player, player)).get();
        await(session::ready);
        if (words.length > 3) {
            await(() -> session.storage("vault").insert(GOLD, 4));
            while (!new String(player.read(steve).get().state(), StandardCharsets.UTF_8).equals("60")) Thread.sleep(10);
            await(() -> session.storage("vault").insert(GOLD, 30));
        }
        System.out.println(player.gold);
        Runtime.getRuntime().halt(0);
    }

    private static <T> T await(Supplier<CompletableFuture<T>> call) throws Exception {
        CompletableFuture<T> result = GAME.submit(call::get).get();
        GAME.execute(mesh::flush);
        return result.get(45, TimeUnit.SECONDS);
    }

    @Override
    public Optional<Save> read(Scope scope) throws Exception {
        return folder.read(scope);
    }

    @Override
    public boolean write(Scope scope, Save save, String replaces) throws Exception {
        if (new String(save.state(), StandardCharsets.UTF_8).equals("30")) Thread.sleep(Long.MAX_VALUE);
        return folder.write(scope, save, replaces);
    }

    @Override
    public void apply(byte[] state) {
        gold = state == null || state.length == 0 ? 64 : Long.parseLong(new String(state, StandardCharsets.UTF_8));
    }

    // The client of 0.4.0 has no such method to override.
    public Map<Item, Long> itemCounts() {
        return Map.of(GOLD, gold);
    }

    @Override
    public byte[] snapshot() {
        return Long.toString(gold).getBytes(StandardCharsets.UTF_8);
    }

    @Override
    public long count(Item item) {
        return gold;
    }

    @Override
    public long extract(Item item, long most) {
        long amount = Math.min(most, gold);
        gold -= amount;
        return amount;
    }

    @Override
    public long insert(Item item, long most) {
        gold += most;
        return most;
    }
}
