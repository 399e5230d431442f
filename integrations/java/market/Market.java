import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import silomesh.CommandResult;
import silomesh.ConsistencyLevel;
import silomesh.EmbeddedNode;
import silomesh.InventorySession;
import silomesh.Item;
import silomesh.SaveStore;
import silomesh.Scope;
import silomesh.SiloMeshClient;

/**
 * A server from the jar whose players trade through a {@link Stall} and use a shared vault. It answers each line of its input
 * with one line. The arguments are its folder and its address, and the variables are INVITE and the JDBC URL PLAYERS.
 */
public final class Market {
    private static final long TICK_MS = 50;

    private final ScheduledExecutorService game = Executors.newSingleThreadScheduledExecutor();
    private final SaveStore store = SaveStore.jdbc(System.getenv("PLAYERS"), new Properties(), "players");
    private final Random random = new Random();
    private final Map<String, Stall> online = new HashMap<>();
    private final Set<Stall> busy = new HashSet<>();
    private final EmbeddedNode node;
    private final SiloMeshClient mesh;
    private long sales;

    private Market(Path folder, String listen) throws Exception {
        Map<String, String> settings = Map.of("server", folder.getFileName().toString(), "listen", listen);
        node = EmbeddedNode.start(folder, System.getenv("INVITE"), settings);
        mesh = node.client("market", game);
        mesh.lendStore(store);
        mesh.connect().get();
        game.scheduleWithFixedDelay(this::tick, 0, TICK_MS, TimeUnit.MILLISECONDS);
    }

    public static void main(String[] arguments) throws Exception {
        try {
            Market market = new Market(Path.of(arguments[0]), arguments[1]);
            System.out.println("started");
            BufferedReader input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
            for (String line = input.readLine(); line != null; line = input.readLine()) {
                System.out.println(market.answer(line.split(" ")).toString().replace('\n', ' '));
            }
            market.node.close();
        } catch (Exception failure) {
            failure.printStackTrace();
            System.exit(1);
        }
        System.exit(0);
    }

    private Object answer(String[] words) throws Exception {
        List<String> names = List.of(words).subList(1, words.length);
        return switch (words[0]) {
            case "invite" -> node.invite();
            case "node" -> ProcessHandle.current().children().findFirst().orElseThrow().pid();
            case "join" -> game.submit(() -> names.forEach(this::logIn), "joining").get();
            case "online" -> game.submit(() -> names.stream().allMatch(this::isPlaying)).get();
            case "standing" -> mesh.standing().handle((standing, failure) -> failure == null ? standing : "failed").get();
            case "sales" -> game.submit(() -> sales).get();
            case "close" -> game.submit(this::logOutAll).get().thenApply(done -> "closed").get();
            case "flush" -> mesh.reached(ConsistencyLevel.STRONG, Duration.ofSeconds(30)).thenApply(done -> "flushed").get();
            case "count" -> count(Trader.DIAMOND, names) + " " + count(Trader.EMERALD, names);
            default -> {
                CommandResult result = node.execute(words);
                yield "exit " + result.exitCode() + ": " + result.output() + result.remarks();
            }
        };
    }

    private boolean isPlaying(String name) {
        return online.containsKey(name) && !online.get(name).seller().awaitsCorrections();
    }

    private void logIn(String name) {
        InventorySession session = InventorySession.builder(mesh, Scope.player(name))
                .load(store, new Trader());
        Stall stall = new Stall(mesh, name, session);
        session.ready().whenComplete((ready, failure) -> {
            if (failure != null) {
                System.err.println(name + " tries again after " + failure);
                game.schedule(() -> logIn(name), 1, TimeUnit.SECONDS);
                return;
            }
            online.put(name, stall);
            session.ended().whenComplete((ended, reason) -> online.remove(name, stall));
            occupy(List.of(stall), stall.collectAll());
        });
    }

    /** The players leave in the middle of whatever they are doing. */
    private CompletableFuture<Void> logOutAll() {
        List<InventorySession> sessions = online.values().stream().map(Stall::seller).toList();
        online.clear();
        sessions.forEach(InventorySession::close);
        return CompletableFuture.allOf(sessions.stream().map(InventorySession::ended).toArray(CompletableFuture<?>[]::new));
    }

    private void tick() {
        List<Stall> idle = new ArrayList<>(online.values());
        idle.removeAll(busy);
        Collections.shuffle(idle, random);
        if (idle.size() >= 2 && random.nextBoolean()) {
            Stall stall = idle.get(0);
            CompletableFuture<Void> sale = stall
                    .sell(Map.of(Trader.DIAMOND, few()), idle.get(1).seller(), Map.of(Trader.EMERALD, few()))
                    .thenRun(() -> sales++);
            occupy(idle.subList(0, 2), sale.exceptionallyCompose(failure -> stall.collectAll()));
        } else if (!idle.isEmpty()) {
            var vault = idle.get(0).seller().storage("vault");
            occupy(idle.subList(0, 1), random.nextBoolean() ? vault.insert(Trader.DIAMOND, few()) : vault.take(Trader.DIAMOND, 64));
        }
        mesh.flush();
    }

    private long few() {
        return random.nextLong(1, 20);
    }

    private void occupy(List<Stall> players, CompletableFuture<?> work) {
        busy.addAll(players);
        work.whenComplete((done, failure) -> players.forEach(busy::remove));
    }

    /** Returns "saved,owed,stored", and reads the saves without loading them. */
    private String count(Item item, List<String> names) throws Exception {
        long saved = 0;
        long owed = 0;
        long stored = mesh.storage("vault").quantity(item).get();
        for (String name : names) {
            SaveStore.Save save = store.read(Scope.player(name)).orElseThrow();
            Trader trader = new Trader();
            trader.apply(save.state());
            saved += trader.count(item);
            owed += save.debts().getOrDefault(item, 0L);
            stored += mesh.storage("stall:" + name).quantity(item)
                    .thenCombine(mesh.storage("mailbox:" + name).quantity(item), Long::sum).get();
        }
        return saved + "," + owed + "," + stored;
    }
}
