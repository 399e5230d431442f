import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Collectors;
import silomesh.MeshLock;
import silomesh.SiloMeshClient;
import silomesh.TickExecutor;

/**
 * A game loop of 20 ticks a second, in which a player uses the example's chest and the game contends for a lock. It
 * reports to the play in lines of JSON.
 */
public final class Game {
    private static final Map<String, Long> KIT =
            Map.of("minecraft:diamond", 640L, "minecraft:oak_log", 1_920L, "minecraft:diamond_sword{damage:17}", 12L);
    private static final Duration PATIENCE = Duration.ofMinutes(2);
    private static final long TICK_MS = 50;
    private static final int TICKS_BETWEEN_SAVES = 40;

    private final TickExecutor executor = new TickExecutor();
    private final Random random = new Random();
    private final Path directory;
    private final SiloMeshClient mesh;
    private int pending;
    private boolean isContending;

    private Game(URI url, Path directory) {
        this.directory = directory;
        this.mesh = new SiloMeshClient(url, directory.resolve("game-api.token"), "game", executor);
    }

    /** The arguments are the node's URL, the game's directory, and whether to reconcile a loaded save. */
    public static void main(String[] arguments) throws Exception {
        new Game(URI.create(arguments[0]), Path.of(arguments[1])).run(Boolean.parseBoolean(arguments[2]));
    }

    private void run(boolean usesCheckpoints) throws Exception {
        Path file = directory.resolve("player.save");
        SharedChest chest = new SharedChest(file, KIT);
        if (!usesCheckpoints && Files.exists(file)) {
            chest.apply(chest.read().orElseThrow().state());
            Files.delete(file);
        }
        executor.await(mesh.connect(), PATIENCE);
        executor.await(chest.open(mesh, "steve"), PATIENCE);
        System.out.println("{\"kit\":" + json(KIT) + "}");
        for (int tick = 1; ; tick++) {
            executor.runPending();
            if (Files.notExists(directory.resolve("finish"))) {
                act(chest, tick);
            } else if (pending == 0) {
                break;
            }
            mesh.flush();
            Thread.sleep(TICK_MS);
        }
        executor.await(chest.save(), PATIENCE);
        Map<String, Long> saved = chest.read().orElseThrow().state();
        long debts = saved.values().stream().mapToLong(count -> Math.max(0, -count)).sum();
        System.out.println("{\"idle\":true,\"debts\":" + debts + ",\"held\":" + json(saved) + "}");
        Thread.sleep(PATIENCE.toMillis());
    }

    private void act(SharedChest chest, int tick) {
        List<String> keys = List.copyOf(KIT.keySet());
        for (int click = 0; click < 3 && pending < 30; click++) {
            String key = keys.get(random.nextInt(keys.size()));
            boolean puts = random.nextBoolean();
            long most = 1 + random.nextInt(16);
            pending++;
            (puts ? chest.put(key, most) : chest.take(key, most)).whenComplete((amount, failure) -> {
                pending--;
                if (failure != null) {
                    failure.printStackTrace();
                } else if (amount > 0) {
                    System.out.println(puts ? "{\"fed\":1}" : "{\"moved\":1}");
                }
            });
        }
        if (tick % TICKS_BETWEEN_SAVES == 0) {
            chest.save();
        }
        if (!isContending) {
            isContending = true;
            mesh.withLock("auction", Duration.ofSeconds(2), lock -> bid(chest, lock))
                    .whenComplete((done, failure) -> isContending = false);
        }
    }

    /** Holds the lock for a round trip, and notes both ends in a file that the two games share. */
    private CompletableFuture<Void> bid(SharedChest chest, MeshLock lock) {
        note("enter", lock);
        return chest.page(null, null).thenRun(() -> note("leave", lock));
    }

    private void note(String what, MeshLock lock) {
        if (!lock.isHeld()) {
            return;
        }
        String line = what + " " + lock.fencingToken() + " " + directory.getFileName() + "\n";
        try {
            Files.writeString(
                    directory.resolveSibling("lock.log"), line, StandardOpenOption.CREATE, StandardOpenOption.APPEND);
        } catch (IOException failure) {
            throw new UncheckedIOException(failure);
        }
    }

    private static String json(Map<String, Long> counts) {
        return counts.entrySet().stream()
                .map(entry -> "\"" + entry.getKey() + "\":" + entry.getValue())
                .collect(Collectors.joining(",", "{", "}"));
    }
}
