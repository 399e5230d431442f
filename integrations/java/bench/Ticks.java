import java.io.BufferedInputStream;
import java.io.BufferedOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.InetAddress;
import java.net.Socket;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import silomesh.Item;
import silomesh.SiloMeshClient;
import silomesh.Storage;
import silomesh.TickExecutor;

/**
 * Times ticks in which 500 machines each deposit 3 items and withdraw 2, through the game API and in Redis by turns. It
 * prints the samples as JSON, in milliseconds.
 */
public final class Ticks {
    private static final int MACHINES = 500;
    private static final long TICK_NANOS = TimeUnit.MILLISECONDS.toNanos(50);
    private static final int WARM_UP_TICKS = 100;
    private static final Duration PATIENCE = Duration.ofMinutes(1);
    private static final String WITHDRAW_IF_ENOUGH = """
            if tonumber(redis.call('HGET', KEYS[1], ARGV[1]) or '0') < tonumber(ARGV[2]) then return 0 end
            redis.call('HINCRBY', KEYS[1], ARGV[1], -tonumber(ARGV[2]))
            return tonumber(ARGV[2])""";

    private final List<String> keys =
            IntStream.range(0, MACHINES).mapToObj(number -> "minecraft:item_" + number).toList();
    private final List<Item> items = keys.stream().map(Item::of).toList();
    private final Map<String, List<Double>> samples = new LinkedHashMap<>();
    private final TickExecutor executor = new TickExecutor();
    private final SiloMeshClient mesh;
    private final Storage vault;
    private long moved;

    private Ticks(URI url, Path tokenFile) {
        mesh = new SiloMeshClient(url, tokenFile, "bench", executor);
        vault = mesh.storage("vault");
    }

    /** The arguments are the node's URL, its token file, the number of ticks, and the port of Redis or 0. */
    public static void main(String[] arguments) throws Exception {
        Ticks ticks = new Ticks(URI.create(arguments[0]), Path.of(arguments[1]));
        int port = Integer.parseInt(arguments[3]);
        try (Socket socket = port == 0 ? null : new Socket(InetAddress.getLoopbackAddress(), port)) {
            ticks.run(Integer.parseInt(arguments[2]), socket == null ? null : new Redis(socket));
        }
    }

    private void run(int count, Redis redis) throws Exception {
        executor.await(mesh.connect(), PATIENCE);
        String script = redis == null ? null : redis.load(WITHDRAW_IF_ENOUGH);
        for (int tick = -WARM_UP_TICKS; tick < count; tick++) {
            if (tick == 0) {
                samples.clear();
            }
            long startNanos = System.nanoTime();
            meshTick();
            // Each system starts after a pause, as in a game, and not on a core that the other has just warmed.
            if (redis != null) {
                TimeUnit.NANOSECONDS.sleep(startNanos + TICK_NANOS / 2 - System.nanoTime());
                redisTick(redis, tick % 2 == 0 ? script : null);
            }
            TimeUnit.NANOSECONDS.sleep(startNanos + TICK_NANOS - System.nanoTime());
        }
        long expected = (long) (WARM_UP_TICKS + count) * MACHINES;
        long stored = executor.await(vault.totals(), PATIENCE).items();
        if (moved != 5 * expected || stored != expected) {
            throw new IllegalStateException(moved + " items moved and " + stored + " are stored, of " + expected);
        }
        System.out.println(samples.entrySet().stream()
                .map(series -> "\"" + series.getKey() + "\":" + series.getValue())
                .collect(Collectors.joining(",", "{", "}")));
    }

    private void meshTick() throws Exception {
        long startNanos = System.nanoTime();
        CompletableFuture<Void> last = null;
        for (Item item : items) {
            vault.deposit(item, 3).thenAccept(amount -> moved += amount);
            last = vault.tryWithdraw(item, 2).thenAccept(amount -> moved += amount);
        }
        mesh.flush();
        record("calls", startNanos);
        executor.await(last, PATIENCE);
        record("mesh", startNanos);
    }

    /** Without the script, a withdrawal is a bare HINCRBY, which can take a quantity below zero. */
    private void redisTick(Redis redis, String script) throws IOException {
        long startNanos = System.nanoTime();
        for (String key : keys) {
            redis.send("HINCRBY", "vault", key, "3");
            if (script == null) {
                redis.send("HINCRBY", "vault", key, "-2");
            } else {
                redis.send("EVALSHA", script, "1", "vault", key, "2");
            }
        }
        for (int reply = 0; reply < 2 * MACHINES; reply++) {
            if (Long.parseLong(redis.readLine().substring(1)) <= 0) {
                throw new IllegalStateException("Redis has refused a withdrawal");
            }
        }
        record(script == null ? "unchecked" : "redis", startNanos);
    }

    private void record(String series, long startNanos) {
        samples.computeIfAbsent(series, name -> new ArrayList<>()).add((System.nanoTime() - startNanos) / 1e6);
    }

    /** A pipeline with less work for each command than a client library does. */
    private static final class Redis {
        private final InputStream in;
        private final OutputStream out;
        private boolean hasUnsent;

        Redis(Socket socket) throws IOException {
            socket.setTcpNoDelay(true);
            in = new BufferedInputStream(socket.getInputStream(), 1 << 16);
            // The whole pipeline goes out in one write, so that Redis syncs as rarely as it can.
            out = new BufferedOutputStream(socket.getOutputStream(), 1 << 18);
        }

        String load(String script) throws IOException {
            send("SCRIPT", "LOAD", script);
            readLine();
            return readLine();
        }

        void send(String... words) throws IOException {
            StringBuilder command = new StringBuilder("*").append(words.length).append("\r\n");
            for (String word : words) {
                command.append('$').append(word.length()).append("\r\n").append(word).append("\r\n");
            }
            out.write(command.toString().getBytes(StandardCharsets.US_ASCII));
            hasUnsent = true;
        }

        String readLine() throws IOException {
            if (hasUnsent) {
                out.flush();
                hasUnsent = false;
            }
            StringBuilder line = new StringBuilder();
            for (int next = in.read(); next != '\n'; next = in.read()) {
                if (next < 0) {
                    throw new IOException("Redis has closed the connection");
                }
                line.append((char) next);
            }
            return line.substring(0, line.length() - 1);
        }
    }
}
