package silomesh;

import java.io.BufferedReader;
import java.io.IOException;
import java.lang.System.Logger.Level;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** One run of {@code silo-mesh}, whose log goes to the game's. */
final class NodeProcess {
    /** The last lines that are not log entries explain a failure, or list the next steps. */
    private static final int LINES_KEPT = 32;
    static final int USAGE_EXIT_CODE = 64;
    private static final Pattern LOG_ENTRY = Pattern.compile("\\d\\d:\\d\\d:\\S+ (debug|info|warn|error) +(.*)");
    private static final Pattern ERROR_CODE = Pattern.compile("\\(([A-Z_]+), (not )?retryable\\)");

    private final Process process;
    private final BufferedReader output;
    private final Thread logging;
    private final Deque<String> remarks = new ArrayDeque<>();

    NodeProcess(List<String> command, Path directory, Map<String, String> variables) {
        ProcessBuilder builder = new ProcessBuilder(command).directory(directory.toFile());
        // These are meant for another Node.js, or for another server on this machine.
        builder.environment().keySet().removeAll(List.of("NODE_OPTIONS", "SILO_MESH_TOKEN", "FORCE_COLOR"));
        builder.environment().putAll(variables);
        try {
            process = builder.start();
        } catch (IOException failure) {
            throw SiloMeshException.refused(
                    "CONFIG_INVALID",
                    "Node.js does not start (" + failure.getMessage() + "); name one that runs here as nodejs in "
                            + directory.resolve(NodeSettings.FILE));
        }
        output = process.inputReader(StandardCharsets.UTF_8);
        logging = Workers.startDaemon("node log", this::forwardLog);
    }

    /** The next line of the standard output, or null once the process has closed it. */
    String readLine() throws IOException {
        return output.readLine();
    }

    /** Waits for the end of the process, and returns its exit code. */
    int await() throws InterruptedException {
        int code = process.waitFor();
        logging.join();
        return code;
    }

    /** What the process has said besides its log. */
    String remarks() {
        synchronized (remarks) {
            return String.join("\n", remarks);
        }
    }

    /** The error with which the process has ended. A wrong argument has no code of its own, and gets the given one. */
    SiloMeshException failure(String usageCode) throws InterruptedException {
        return failure(await(), remarks(), usageCode);
    }

    static SiloMeshException failure(int exitCode, String said, String usageCode) {
        if (exitCode == USAGE_EXIT_CODE) {
            return SiloMeshException.refused(usageCode, said);
        }
        Matcher code = ERROR_CODE.matcher(said);
        if (!code.find()) {
            return SiloMeshException.refused("NOT_RUNNING", "the node has ended with exit code " + exitCode + ". " + said);
        }
        return new SiloMeshException(code.group(1), said.substring(0, code.start()).strip(), code.group(2) == null, false);
    }

    void closeInput() throws IOException {
        process.getOutputStream().close();
    }

    /** Closes the standard input, which stops a supervised node, and kills a process that outlasts the time. */
    void stop(long timeoutMs) {
        try {
            closeInput();
            if (process.waitFor(timeoutMs, TimeUnit.MILLISECONDS)) {
                return;
            }
        } catch (IOException broken) {
            // The process has ended already.
        } catch (InterruptedException interrupted) {
            // The node goes on stopping by itself.
            Thread.currentThread().interrupt();
            return;
        }
        process.destroyForcibly();
    }

    private void forwardLog() {
        try (BufferedReader log = process.errorReader(StandardCharsets.UTF_8)) {
            for (String raw = log.readLine(); raw != null; raw = log.readLine()) {
                String line = NodeSettings.inOwnersTerms(raw);
                Matcher entry = LOG_ENTRY.matcher(line);
                if (entry.matches()) {
                    Workers.LOG.log(levelOf(entry.group(1)), entry.group(2));
                    continue;
                }
                synchronized (remarks) {
                    remarks.addLast(line);
                    if (remarks.size() > LINES_KEPT) {
                        remarks.removeFirst();
                    }
                }
            }
        } catch (IOException closed) {
            // The process was killed.
        }
    }

    private static Level levelOf(String word) {
        return switch (word) {
            case "debug" -> Level.DEBUG;
            case "info" -> Level.INFO;
            case "warn" -> Level.WARNING;
            default -> Level.ERROR;
        };
    }
}
