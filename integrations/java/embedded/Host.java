import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import silomesh.EmbeddedNode;
import silomesh.Inventory;
import silomesh.InventorySession;
import silomesh.Item;
import silomesh.Scope;
import silomesh.SiloMeshClient;
import silomesh.SiloMeshException;
import silomesh.TickExecutor;

/** A game that runs its node from the jar, and answers each line of its input with one line. */
public final class Host {
    private static final Duration PATIENCE = Duration.ofMinutes(2);
    private static final TickExecutor GAME = new TickExecutor();
    private static final Item COAL = Item.of("coal");
    private static InventorySession chest;

    /** A chest whose save is its stamp. */
    private record EmptyChest(Path file) implements Inventory {
        InventorySession open(SiloMeshClient mesh) throws IOException {
            String stamp = Files.exists(file) ? Files.readString(file) : null;
            return InventorySession.builder(mesh, Scope.world("chest")).saveAlone().open(stamp, this);
        }

        @Override
        public long count(Item item) {
            return 0;
        }

        @Override
        public long extract(Item item, long most) {
            return 0;
        }

        @Override
        public long insert(Item item, long most) {
            return 0;
        }

        @Override
        public void keep(String stamp) {
            try {
                Files.writeString(file, stamp);
            } catch (IOException failure) {
                throw new UncheckedIOException(failure);
            }
        }

        @Override
        public CompletableFuture<?> save() {
            return CompletableFuture.completedFuture(null);
        }
    }

    private Host() {}

    public static void main(String[] arguments) throws Exception {
        EmbeddedNode node;
        try {
            node = EmbeddedNode.start(Path.of(arguments[0]), System.getenv("INVITE"), Map.of("confirm_moves", "true"));
        } catch (SiloMeshException refused) {
            System.out.println(refused.getMessage().replace('\n', ' '));
            return;
        }
        SiloMeshClient mesh = node.client("host", GAME);
        GAME.await(mesh.connect(), PATIENCE);
        // A game saves in its shutdown hook, some time after the signal.
        Runtime.getRuntime().addShutdownHook(new Thread(() -> {
            try {
                Thread.sleep(1_000);
                System.out.println("last " + answer("deposit", node, mesh));
            } catch (Exception failure) {
                System.out.println("last " + failure);
            }
            node.close();
        }));
        System.out.println("started");
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            System.out.println(answer(line, node, mesh));
        }
    }

    private static String answer(String line, EmbeddedNode node, SiloMeshClient mesh) throws Exception {
        if (line.startsWith("open ")) {
            chest = new EmptyChest(Path.of(line.substring("open ".length()))).open(mesh);
            return "opening";
        }
        if (line.startsWith("silo-mesh ")) {
            try {
                return "done: " + node.command(line.substring("silo-mesh ".length()).split(" ")).replace('\n', ' ');
            } catch (SiloMeshException refused) {
                return refused.getMessage().replace('\n', ' ');
            }
        }
        return switch (line) {
            case "invite" -> node.invite();
            case "chest" -> {
                GAME.runPending();
                yield chest.isReady() ? "open" : chest.whyNotReady().orElse("ended");
            }
            case "node" -> ProcessHandle.current().children().map(child -> child.pid() + "").toList().get(0);
            case "status" -> node.command("status", "--json").strip();
            case "take" -> GAME.await(mesh.storage("vault").take(COAL, 1), PATIENCE).toString();
            case "deposit" -> {
                mesh.storage("vault").deposit(COAL, 1);
                yield answer("quantity", node, mesh);
            }
            default -> GAME.await(mesh.storage("vault").quantity(COAL), PATIENCE).toString();
        };
    }
}
