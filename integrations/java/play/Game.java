import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Collectors;
import silomesh.EmbeddedNode;
import silomesh.Item;
import silomesh.MeshLock;
import silomesh.SiloMeshClient;
import silomesh.TickExecutor;

/**
 * A game loop of 20 ticks a second, in which players use the example's chest and change servers, the engine autosaves at
 * random ticks, and the game contends for a lock. It runs its node from the jar, and reports to the play in lines of
 * JSON.
 */
public final class Game {
    private static final Map<String, Long> KIT =
            Map.of("minecraft:diamond", 640L, "minecraft:oak_log", 1_920L, "minecraft:diamond_sword{damage:17}", 12L);
    private static final Duration PATIENCE = Duration.ofMinutes(2);
    private static final long TICK_MS = 50;
    private static final double SAVE_CHANCE = 0.04;
    private static final double SWITCH_CHANCE = 0.04;
    /** Each game has two players at first, who are named after it. */
    private static final List<String> PLAYERS = List.of("lobby-1", "lobby-2", "mine-1", "mine-2");

    private final TickExecutor executor = new TickExecutor();
    private final Random random = new Random();
    private final Map<SavedPlayer, SharedChest> online = new HashMap<>();
    private final Path directory;
    private final Path players;
    private final String name;
    private final String otherGame;
    private final boolean usesCheckpoints;
    private final EmbeddedNode node;
    private final SiloMeshClient mesh;
    private ProcessHandle nodeProcess;
    private int pending;
    private boolean isContending;

    private Game(Path directory, boolean usesCheckpoints, String listen, String advertise) throws Exception {
        this.directory = directory;
        this.players = Files.createDirectories(directory.resolveSibling("players"));
        this.name = directory.getFileName().toString();
        this.otherGame = name.equals("lobby") ? "mine" : "lobby";
        this.usesCheckpoints = usesCheckpoints;
        Map<String, String> settings =
                Map.of("server", name, "cluster", "play", "listen", listen, "advertise", advertise);
        this.node = EmbeddedNode.start(directory.resolve("mesh"), System.getenv("INVITE"), settings);
        this.mesh = node.client("game", executor);
    }

    /** The arguments are the game's directory, whether to load the stamp of a save, and the node's addresses. */
    public static void main(String[] arguments) throws Exception {
        new Game(Path.of(arguments[0]), Boolean.parseBoolean(arguments[1]), arguments[2], arguments[3]).run();
    }

    private void run() throws Exception {
        executor.await(mesh.connect(), PATIENCE);
        autosave();
        Map<String, Long> kit = new HashMap<>();
        for (String player : PLAYERS) {
            if (player.startsWith(name)) {
                KIT.forEach((key, amount) -> kit.merge(key, amount, Long::sum));
            }
            // The players of a game that has crashed log in at the other one.
            if (isHere(player) && Files.exists(players.resolve(player + ".save"))) {
                new SavedPlayer(players, player).sendTo(otherGame);
            }
        }
        System.out.println("{\"kit\":" + json(kit) + "}");
        for (; ; Thread.sleep(TICK_MS)) {
            executor.runPending();
            boolean isReported = Files.exists(directory.resolve("report"));
            reportNode();
            logIn();
            if (Files.notExists(directory.resolve("finish"))) {
                act();
            } else if (pending == 0 && online.values().stream().allMatch(chest -> chest.session.isReady())) {
                System.out.println(isReported ? report() : "{\"idle\":true}");
            }
            if (random.nextDouble() < SAVE_CHANCE) {
                autosave();
            }
            mesh.flush();
        }
    }

    private void autosave() {
        mesh.autosave(() -> {
            online.keySet().forEach(SavedPlayer::save);
            return CompletableFuture.completedFuture(Set.of());
        });
    }

    /** Tells the play which process to kill, once that answers. */
    private void reportNode() {
        if (nodeProcess != null && nodeProcess.isAlive()) {
            return;
        }
        nodeProcess = ProcessHandle.current().children().findFirst().orElse(null);
        ProcessHandle started = nodeProcess;
        if (started != null) {
            mesh.storage("vault").totals().thenRun(() -> System.out.printf(
                    "{\"node\":{\"url\":\"%s\",\"processId\":%d,\"isFromJar\":%b}}%n",
                    node.url(), started.pid(), isFromJar(started)));
        }
    }

    private boolean isFromJar(ProcessHandle process) {
        String unpacked = Path.of(name, "mesh", "runtime").toString();
        return System.getenv("PATH").isEmpty() && process.info().command().orElse("").contains(unpacked);
    }

    private boolean isHere(String player) throws IOException {
        Path file = players.resolve(player + ".at");
        return Files.exists(file) ? Files.readString(file).equals(name) : player.startsWith(name);
    }

    private void logIn() throws IOException {
        for (String id : PLAYERS) {
            if (isHere(id) && online.keySet().stream().noneMatch(player -> player.name.equals(id))) {
                SavedPlayer player = new SavedPlayer(players, id);
                player.load(KIT);
                player.stamp = usesCheckpoints ? player.stamp : null;
                online.put(player, new SharedChest(mesh, id, player));
            }
        }
        // A session ends by itself if the outcome of a move is unknown.
        online.replaceAll((player, chest) -> chest.session.ended().isDone() ? reopen(player, chest) : chest);
    }

    private SharedChest reopen(SavedPlayer player, SharedChest ended) {
        ended.session.ended().whenComplete((done, failure) -> System.err.println(player.name + ": " + failure));
        return new SharedChest(mesh, player.name, player);
    }

    private void act() {
        for (SavedPlayer player : List.copyOf(online.keySet())) {
            SharedChest chest = online.get(player);
            if (!chest.session.isReady()) {
                continue;
            }
            // Half of those who leave have just clicked, and so have a move in flight.
            boolean leaves = random.nextDouble() < SWITCH_CHANCE;
            if (pending < 30 && (!leaves || random.nextBoolean())) {
                click(chest);
            }
            if (leaves) {
                online.remove(player).session.close();
                player.save();
                player.sendTo(otherGame);
                System.out.println("{\"switched\":1}");
            }
        }
        if (!isContending) {
            isContending = true;
            mesh.withLock("auction", Duration.ofSeconds(2), this::bid).whenComplete((done, failure) -> {
                isContending = false;
                if (failure != null) {
                    System.err.println(failure);
                }
            });
        }
    }

    private void click(SharedChest chest) {
        Item item = Item.of(List.copyOf(KIT.keySet()).get(random.nextInt(KIT.size())));
        boolean puts = random.nextBoolean();
        long most = 1 + random.nextInt(16);
        pending++;
        (puts ? chest.vault.insert(item, most) : chest.vault.take(item, most)).whenComplete((amount, failure) -> {
            pending--;
            if (failure != null) {
                System.err.println(failure);
            } else if (amount > 0) {
                System.out.println(puts ? "{\"fed\":1}" : "{\"moved\":1}");
            }
        });
    }

    private String report() {
        Map<String, Long> held = new HashMap<>();
        long debts = 0;
        for (SavedPlayer player : online.keySet()) {
            player.items.forEach((key, amount) -> held.merge(key, amount, Long::sum));
            for (Map.Entry<Item, Long> debt : online.get(player).session.debts().entrySet()) {
                held.merge(debt.getKey().text(), debt.getValue(), Long::sum);
                debts += Math.max(0, -debt.getValue());
            }
        }
        return "{\"idle\":true,\"debts\":" + debts + ",\"held\":" + json(held) + "}";
    }

    /** Holds the lock for a round trip, and notes both ends in a file that the two games share. */
    private CompletableFuture<Void> bid(MeshLock lock) {
        note("enter", lock);
        return mesh.storage("vault").totals().thenRun(() -> note("leave", lock));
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
