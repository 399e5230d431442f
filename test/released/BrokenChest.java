import java.net.URI;
import java.nio.file.Path;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import java.util.logging.ConsoleHandler;
import java.util.logging.LogRecord;
import java.util.logging.Logger;
import silomesh.Inventory;
import silomesh.InventorySession;
import silomesh.Item;
import silomesh.Scope;
import silomesh.SiloMeshClient;

/**
 * A plugin written against 0d578d10. A chest with 64 gold offers 10 to a transfer, and is broken. It prints the client's log, and
 * then how much gold it has dropped. With the fourth argument "waits", it releases the chest only after the offer.
 */
final class BrokenChest implements Inventory {
    private static final Item GOLD = Item.of("minecraft:gold");
    private static final ExecutorService GAME = Executors.newSingleThreadExecutor();
    private static final Logger LOG = Logger.getLogger("silomesh");
    private static SiloMeshClient mesh;
    private long gold = 64;
    private volatile long dropped;

    public static void main(String[] words) throws Exception {
        LOG.addHandler(new ConsoleHandler() {
            @Override
            public void publish(LogRecord record) {
                System.out.println(record.getMessage());
            }
        });
        mesh = new SiloMeshClient(URI.create(words[0]), Path.of(words[1]), "test", GAME);
        await(mesh::connect);
        BrokenChest chest = new BrokenChest();
        Scope scope = Scope.world("chest-" + UUID.randomUUID());
        InventorySession session = GAME.submit(() -> InventorySession.open(mesh, scope, null, chest)).get();
        await(session::ready);
        await(() -> {
            CompletableFuture<Long> offer = session.transfer(UUID.fromString(words[2])).offer(Map.of(GOLD, 10L));
            return words[3].equals("waits")
                    ? offer.thenCompose(moved -> chest.breakIn(session))
                    : chest.breakIn(session).thenCompose(released -> offer).thenApply(moved -> null);
        });
        System.out.println(chest.dropped);
        Runtime.getRuntime().halt(0);
    }

    private static void await(Supplier<CompletableFuture<?>> call) throws Exception {
        CompletableFuture<?> result = GAME.submit(call::get).get();
        for (int tick = 0; tick < 900 && !result.isDone(); tick++) {
            GAME.execute(mesh::flush);
            Thread.sleep(50);
        }
        result.get(0, TimeUnit.SECONDS);
    }

    private CompletableFuture<Void> breakIn(InventorySession session) {
        dropped = gold;
        return session.release(debts -> dropped += debts.getOrDefault(GOLD, 0L));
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

    @Override
    public void keep(String stamp) {}

    @Override
    public CompletableFuture<?> save() {
        return CompletableFuture.completedFuture(null);
    }
}
