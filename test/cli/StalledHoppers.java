import java.net.URI;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import silomesh.Inventory;
import silomesh.InventorySession;
import silomesh.Item;
import silomesh.Scope;
import silomesh.SiloMeshClient;

/**
 * A game that ticks its containers once a second, until it is killed. Its arguments are the address of the game API, the
 * token file, and for each container "transfer id,input or output,ore that it holds,ore that fits".
 */
public final class StalledHoppers {
    private static final Item ORE = Item.of("minecraft:iron_ore");

    private static final class Block implements Inventory {
        private final Map<Item, Long> items = new HashMap<>();
        private final UUID transfer;
        private final boolean isInput;
        private final long size;
        private final InventorySession session;
        private CompletableFuture<?> move = CompletableFuture.completedFuture(null);

        Block(SiloMeshClient mesh, String[] words) {
            transfer = UUID.fromString(words[0]);
            isInput = words[1].equals("input");
            size = Long.parseLong(words[3]);
            items.put(ORE, Long.parseLong(words[2]));
            session = InventorySession.open(mesh, Scope.world("block:" + transfer), null, this);
        }

        void tick() {
            if (session.isReady() && move.isDone()) {
                move = isInput
                        ? session.transfer(transfer).offer(items)
                        : session.transfer(transfer).fetch(items, spaceFor(ORE));
            }
        }

        @Override
        public long count(Item item) {
            return items.getOrDefault(item, 0L);
        }

        @Override
        public long spaceFor(Item item) {
            return size - count(ORE);
        }

        @Override
        public long extract(Item item, long most) {
            items.merge(item, -most, Long::sum);
            return most;
        }

        @Override
        public long insert(Item item, long most) {
            items.merge(item, most, Long::sum);
            return most;
        }

        @Override
        public void keep(String stamp) {
            // The game is never started again, so it needs no stamp.
        }

        @Override
        public CompletableFuture<?> save() {
            return CompletableFuture.completedFuture(null);
        }
    }

    public static void main(String[] words) throws Exception {
        ScheduledExecutorService game = Executors.newSingleThreadScheduledExecutor();
        SiloMeshClient mesh = new SiloMeshClient(URI.create(words[0]), Path.of(words[1]), "hoppers", game);
        mesh.connect().get();
        mesh.autosave(() -> CompletableFuture.completedFuture(Set.of())).get();
        List<Block> blocks = new ArrayList<>();
        for (String block : List.of(words).subList(2, words.length)) {
            blocks.add(game.submit(() -> new Block(mesh, block.split(","))).get());
        }
        game.scheduleWithFixedDelay(() -> blocks.forEach(Block::tick), 0, 1, TimeUnit.SECONDS).get();
    }
}
