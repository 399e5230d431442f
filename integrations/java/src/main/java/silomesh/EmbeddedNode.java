package silomesh;

import java.io.IOException;
import java.lang.System.Logger.Level;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;

/**
 * A silo-mesh node that the game runs as its child process, from the jar that {@code npm run jar} builds.
 *
 * <pre>{@code
 * EmbeddedNode node = EmbeddedNode.start(pluginFolder, invite); // or EmbeddedNode.FOUND on the first server
 * SiloMeshClient mesh = node.client("my-plugin", game);
 *
 * // After the last save:
 * node.close();
 * }</pre>
 *
 * <p>The node is restarted if it dies, while the clients' calls wait for it. It ignores the signals with which a hosting
 * panel stops the whole process group, so it serves the game's last saves. It stops when its standard input closes, and
 * therefore also when the game is killed.
 *
 * <p>By default the server's name is random, and the mesh's name is {@code games}. The jar unpacks itself into the
 * subfolder {@code runtime}, about 120 MB, which each start repairs. Once an operator has stopped the node, each
 * client is disconnected as soon as it has no open session.
 */
public final class EmbeddedNode implements AutoCloseable {
    /** In place of an invite, this founds a new mesh. At most one server of a mesh uses it. */
    public static final String FOUND = "found";

    /** Longer than a supervised node takes to give up on its own stop. */
    private static final long STOP_TIMEOUT_MS = 25_000;
    private static final long FIRST_PAUSE_MS = 250;
    private static final long LONGEST_PAUSE_MS = 30_000;
    private static final String DATA = "data";

    private interface Maintenance {
        CommandResult run() throws IOException, InterruptedException;
    }

    private final Path folder;
    private final NodeSettings settings;
    private final List<String> program;
    /** It stays the same across restarts, because the clients know it. */
    private final int port;
    /** By name. A client that takes the name of an earlier one replaces it here, as it does at the node. */
    private final Map<String, SiloMeshClient> clients = new ConcurrentHashMap<>();
    /** Held while the node is stopped for a command. */
    private final Object maintenance = new Object();
    private NodeProcess process;
    private Thread supervisor;
    private volatile boolean isClosed;

    private EmbeddedNode(Path folder, Map<String, String> defaults) throws IOException {
        this.folder = Files.createDirectories(folder).toAbsolutePath();
        new DataFolder(this.folder.resolve(DATA)).requireNoRestore();
        this.settings = NodeSettings.load(this.folder, config(), defaults);
        this.program = BundledRuntime.unpack(this.folder.resolve("runtime")).command(settings.values().get("nodejs"));
        this.port = LastingPort.choose();
    }

    /** As {@link #start(Path, String, Map)}, without defaults. */
    public static EmbeddedNode start(Path folder, String invite) throws IOException, InterruptedException {
        return start(folder, invite, Map.of());
    }

    /**
     * Starts the node, and blocks until it serves the game API. That takes a few seconds, so call it while the game starts.
     *
     * @param folder a folder for this node alone, which gets its settings, its data and the unpacked runtime
     * @param invite a token from {@link #invite()}, or {@link #FOUND}; once the folder belongs to a mesh, another
     *     one only causes a warning. It may be empty if the settings have {@code peers} and {@code secret_file}
     * @param defaults settings that the owner can override in {@code silo-mesh.properties}, such as {@code server}
     * @throws SiloMeshException if the node cannot start or the mesh refuses it, with the cause and the remedy
     */
    public static EmbeddedNode start(Path folder, String invite, Map<String, String> defaults)
            throws IOException, InterruptedException {
        EmbeddedNode node = new EmbeddedNode(folder, defaults);
        try {
            node.enter(invite == null ? "" : invite.strip());
        } catch (IOException | InterruptedException | RuntimeException failure) {
            node.close();
            throw failure;
        }
        return node;
    }

    /** Creates a client of this node, which has yet to connect. {@link #close()} closes it before the node stops. */
    public SiloMeshClient client(String name, Executor game) {
        SiloMeshClient client = new SiloMeshClient(url(), tokenFile(), name, game);
        clients.put(name, client);
        return client;
    }

    /** Where the node serves the game API. */
    public URI url() {
        return URI.create("http://127.0.0.1:" + port);
    }

    /** The file with the token of the game API. */
    public Path tokenFile() {
        return folder.resolve(DATA).resolve("game-api.token");
    }

    /** Makes a token with which one further server can join. It blocks, and the token is as secret as a password. */
    public String invite() throws IOException, InterruptedException {
        return command("invite").strip();
    }

    /**
     * Like {@link #execute}, but returns only the output, and logs the remarks.
     *
     * @throws SiloMeshException if the command fails without an output
     */
    public String command(String... words) throws IOException, InterruptedException {
        return outputOf(execute(words), "INVALID_ARGUMENT");
    }

    /**
     * Runs a command of {@code silo-mesh} on this node, such as {@code doctor}, for an owner who has no shell. It blocks
     * until the command ends, so never call it on the game's thread, which backups and {@code leave} wait for. A command that
     * would ask a question needs {@code --yes}. For one that needs a stopped server, such as {@code raft recover}, the node
     * pauses while the clients' calls wait.
     *
     * <p>{@code backup restore} with {@code --yes} and without {@code --data-dir} replaces this node's data, and keeps the
     * former directory beside it. If it succeeds, the node and its clients are closed, and the game has to be restarted.
     */
    public CommandResult execute(String... words) throws IOException, InterruptedException {
        // The node's advice names its commands as a shell takes them, and an owner pastes that.
        List<String> command = Arrays.stream(words).dropWhile("silo-mesh"::equals).toList();
        if (restoresInPlace(command)) {
            return command.contains("--yes") || command.contains("-y")
                    ? whileStopped(() -> restore(command))
                    : new CommandResult(NodeProcess.USAGE_EXIT_CODE, "", "this replaces the data of this server, and the game"
                            + " has to be restarted afterwards. Let the players log out, and add --yes");
        }
        CommandResult result = run(command);
        boolean needsStop = result.exitCode() != 0 && failureOf(result, "INVALID_ARGUMENT").code().equals("DIRECTORY_IN_USE");
        // A second node would never end.
        return needsStop && !List.of("up", "join").contains(command.get(0)) ? whileStopped(() -> run(command)) : result;
    }

    private static boolean restoresInPlace(List<String> words) {
        return words.size() > 2
                && words.subList(0, 2).equals(List.of("backup", "restore"))
                && words.stream().noneMatch(word -> word.matches("-d.*|--data-dir.*|--rehearsal|-h|--help"));
    }

    /** The game's sessions, tables and store belong to the former data, so it must not go on with the restored node. */
    private CommandResult restore(List<String> words) throws IOException, InterruptedException {
        DataFolder data = new DataFolder(folder.resolve(DATA));
        data.beginRestore();
        try {
            CommandResult result = run(words);
            if (result.exitCode() != 0) {
                return result;
            }
            Path former = data.finishRestore();
            SiloMeshException reason = SiloMeshException.refused("SCOPE_CLOSED", "a backup was restored, and the game has to restart");
            clients.values().forEach(client -> client.sessions().values().forEach(session -> session.closeBecause(reason)));
            close();
            return new CommandResult(0, result.output(), result.remarks()
                    + "\nThe node stays stopped until you restart the game. Its former data is in " + former);
        } finally {
            data.undoUnfinishedRestore();
        }
    }

    private CommandResult whileStopped(Maintenance work) throws IOException, InterruptedException {
        synchronized (maintenance) {
            endSupervisor().join();
            try {
                current().stop(STOP_TIMEOUT_MS);
                current().await();
                return work.run();
            } finally {
                try {
                    if (!isClosed) {
                        launchOnceFree();
                    }
                } finally {
                    startSupervisor();
                }
            }
        }
    }

    private synchronized void startSupervisor() {
        if (!isClosed) {
            supervisor = Workers.startDaemon("supervisor", this::supervise);
        }
    }

    private synchronized Thread endSupervisor() {
        supervisor.interrupt();
        return supervisor;
    }

    private static String outputOf(CommandResult result, String usageCode) {
        if (result.exitCode() != 0 && result.output().isEmpty()) {
            throw failureOf(result, usageCode);
        }
        if (!result.remarks().isEmpty()) {
            Workers.LOG.log(Level.INFO, result.remarks());
        }
        return result.output();
    }

    private static SiloMeshException failureOf(CommandResult result, String usageCode) {
        return NodeProcess.failure(result.exitCode(), result.remarks(), usageCode);
    }

    private CommandResult run(List<String> words) throws IOException, InterruptedException {
        NodeProcess command = spawn(words, Map.of());
        try {
            command.closeInput();
            StringBuilder output = new StringBuilder();
            for (String line = command.readLine(); line != null; line = command.readLine()) {
                output.append(NodeSettings.withoutOtherStarts(line)).append('\n');
            }
            return new CommandResult(command.await(), output.toString(), command.remarks());
        } finally {
            command.stop(0);
        }
    }

    /** Closes the clients, which first send their queued calls, and then stops the node. Call it after the last save. */
    @Override
    public void close() {
        clients.values().forEach(SiloMeshClient::close);
        clients.clear();
        NodeProcess running;
        synchronized (this) {
            isClosed = true;
            running = process;
            if (supervisor != null) {
                supervisor.interrupt();
            }
        }
        if (running != null) {
            running.stop(STOP_TIMEOUT_MS);
        }
    }

    private Path config() {
        return folder.resolve(DATA).resolve("config.json");
    }

    private void enter(String invite) throws IOException, InterruptedException {
        String server = settings.values().get("server");
        DataFolder data = new DataFolder(folder.resolve(DATA));
        if (Files.exists(config())) {
            settings.checkNames(config());
            data.checkInvite(invite);
            data.protectSecrets();
            launchOnceFree();
        } else if (invite.equalsIgnoreCase(FOUND)) {
            init(server);
            data.recordInvite(invite);
            Workers.LOG.log(Level.WARNING, "this server founds the new mesh " + cluster() + "; all others need an invite."
                    + " If it has only lost its data, stop it before players join, delete " + data.directory()
                    + ", run `release " + server + "` on another server, and give an invite from there");
            launchOnceFree();
        } else if (invite.isEmpty() && settings.values().keySet().containsAll(List.of("peers", "secret_file"))) {
            init(server);
            launchOnceFree();
        } else if (invite.isEmpty()) {
            throw SiloMeshException.refused("CONFIG_INVALID", folder + " belongs to no mesh yet: give an invite, or \"found\" on"
                    + " the first server, or set the same peers and secret_file in the " + NodeSettings.FILE + " of every server");
        } else {
            // A variable keeps the token out of the process list.
            launch(List.of("join", "--server", server), Map.of("SILO_MESH_TOKEN", invite));
            data.recordInvite(invite);
            settings.checkNames(config());
        }
        startSupervisor();
    }

    private String cluster() {
        return settings.values().getOrDefault("cluster", "games");
    }

    private void init(String server) throws IOException, InterruptedException {
        outputOf(run(List.of("init", "--cluster", cluster(), "--server", server, "--listen", "127.0.0.1:0")), "CONFIG_INVALID");
    }

    /** The node of a game that was killed a moment ago may still be stopping. */
    private void launchOnceFree() throws IOException, InterruptedException {
        long untilNs = System.nanoTime() + STOP_TIMEOUT_MS * 1_000_000;
        while (true) {
            try {
                launch(List.of("up"), Map.of());
                return;
            } catch (SiloMeshException failure) {
                if (!failure.code().equals("DIRECTORY_IN_USE") || System.nanoTime() - untilNs > 0) {
                    throw failure;
                }
                Thread.sleep(FIRST_PAUSE_MS);
            }
        }
    }

    /** Starts a node, and waits for the line by which it says that it runs. */
    private void launch(List<String> command, Map<String, String> variables) throws IOException, InterruptedException {
        List<String> words = new ArrayList<>(command);
        words.addAll(List.of("--supervised", "--json", "--log-format", "text", "--game-api", "127.0.0.1:" + port));
        NodeProcess started;
        synchronized (this) {
            if (isClosed) {
                throw new InterruptedException("the node was closed");
            }
            started = spawn(words, variables);
            process = started;
        }
        if (started.readLine() == null) {
            throw started.failure("CONFIG_INVALID");
        }
    }

    private NodeProcess spawn(List<String> words, Map<String, String> more) {
        List<String> command = new ArrayList<>(program);
        command.addAll(words);
        Map<String, String> variables = new HashMap<>(settings.variables());
        variables.put("SILO_MESH_DATA_DIR", folder.resolve(DATA).toString());
        variables.putAll(more);
        return new NodeProcess(command, folder, variables);
    }

    private synchronized NodeProcess current() {
        return process;
    }

    /** Restarts the node until it is closed, or until an operator has stopped it or made it leave the mesh. */
    private void supervise() {
        long pauseMs = FIRST_PAUSE_MS;
        try {
            while (true) {
                long sinceNs = System.nanoTime();
                if (current().await() == 0) {
                    Workers.LOG.log(Level.WARNING, "an operator has stopped the node; it starts again with the game");
                    disconnectOnceIdle();
                    return;
                }
                boolean hadRun = System.nanoTime() - sinceNs > LONGEST_PAUSE_MS * 1_000_000;
                pauseMs = hadRun ? FIRST_PAUSE_MS : Math.min(LONGEST_PAUSE_MS, 2 * pauseMs);
                String cause = current().failure("CONFIG_INVALID").getMessage();
                Workers.LOG.log(Level.ERROR, cause + " It restarts in " + pauseMs + " ms.");
                Thread.sleep(pauseMs);
                try {
                    launch(List.of("up"), Map.of());
                } catch (IOException | SiloMeshException failure) {
                    Workers.LOG.log(Level.DEBUG, "the restart has failed, which the next round reports", failure);
                }
            }
        } catch (InterruptedException closed) {
            // Whoever has ended the supervisor stops the process.
        }
    }

    /** Calls to a stopped node would wait for ever. Players who are still online keep their sessions, and so their saves. */
    private void disconnectOnceIdle() throws InterruptedException {
        while (clients.values().stream().anyMatch(SiloMeshClient::isConnected)) {
            clients.values().stream()
                    .filter(SiloMeshClient::isConnected)
                    .filter(client -> client.sessions().values().stream().allMatch(InventorySession::isOpening))
                    .forEach(SiloMeshClient::disconnect);
            Thread.sleep(FIRST_PAUSE_MS);
        }
    }
}
