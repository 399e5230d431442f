package silomesh;

import java.io.IOException;
import java.io.InputStream;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.Properties;
import java.util.stream.Stream;
import java.util.zip.ZipEntry;
import java.util.zip.ZipInputStream;

/** The Node.js and the library that {@code npm run jar} has put into the jar, unpacked into a folder. */
record BundledRuntime(Path directory) {
    private static final boolean IS_WINDOWS = System.getProperty("os.name").startsWith("Windows");

    /** Unpacks the runtime below {@code parent} unless it is there, and removes those of other jars. */
    static BundledRuntime unpack(Path parent) throws IOException {
        Properties facts = new Properties();
        try (InputStream in = resource("runtime.properties")) {
            facts.load(in);
        }
        String platform = facts.getProperty("platform");
        if (!platform.equals(thisPlatform())) {
            throw SiloMeshException.refused(
                    "CONFIG_INVALID",
                    "this jar brings a node for " + platform + ", but this machine needs the jar for " + thisPlatform());
        }
        Path directory = parent.resolve(facts.getProperty("hash"));
        if (!Files.isDirectory(directory)) {
            Files.createDirectories(parent);
            // The directory gets its name last, so a start that is killed halfway leaves nothing that looks complete.
            Path unfinished = Files.createTempDirectory(parent, "unpacking-");
            try {
                extractInto(unfinished);
                Files.move(unfinished, directory, StandardCopyOption.ATOMIC_MOVE);
            } finally {
                removeQuietly(unfinished);
            }
        }
        try (Stream<Path> others = Files.list(parent)) {
            others.filter(other -> !other.equals(directory)).forEach(BundledRuntime::removeQuietly);
        }
        return new BundledRuntime(directory);
    }

    /** The command line of {@code silo-mesh}, on the owner's Node.js unless {@code ownNodeJs} is null. */
    List<String> command(String ownNodeJs) {
        Path bundled = directory.resolve(IS_WINDOWS ? "node.exe" : "node");
        // Neither a zip file nor a hosting panel's backup keeps this permission.
        bundled.toFile().setExecutable(true);
        String program = directory.resolve("silo-mesh/bin/silo-mesh.js").toString();
        return List.of(ownNodeJs == null ? bundled.toString() : ownNodeJs, program);
    }

    private static void extractInto(Path directory) throws IOException {
        try (ZipInputStream zip = new ZipInputStream(resource("runtime.zip"))) {
            for (ZipEntry entry = zip.getNextEntry(); entry != null; entry = zip.getNextEntry()) {
                if (entry.isDirectory()) {
                    continue;
                }
                Path file = directory.resolve(entry.getName());
                Files.createDirectories(file.getParent());
                Files.copy(zip, file);
                // After a power cut, a complete directory must not hold empty files.
                try (FileChannel written = FileChannel.open(file, StandardOpenOption.WRITE)) {
                    written.force(false);
                }
            }
        }
    }

    /** The name is relative to this class, so it follows the package when a plugin's build relocates it. */
    private static InputStream resource(String name) {
        InputStream in = BundledRuntime.class.getResourceAsStream(name);
        if (in == null) {
            throw SiloMeshException.refused(
                    "CONFIG_INVALID", "this jar holds only the client; `npm run jar` builds the one that brings a node");
        }
        return in;
    }

    /** In the words of Node.js, such as linux-x64. */
    private static String thisPlatform() {
        String system = System.getProperty("os.name").toLowerCase(Locale.ROOT);
        String processor = System.getProperty("os.arch");
        return (IS_WINDOWS ? "win32" : system.startsWith("mac") ? "darwin" : system) + "-"
                + switch (processor) {
                    case "amd64", "x86_64" -> "x64";
                    case "aarch64" -> "arm64";
                    default -> processor;
                };
    }

    /** What cannot be removed now, such as a running program on Windows, goes at a later start. */
    private static void removeQuietly(Path directory) {
        try (Stream<Path> paths = Files.walk(directory)) {
            paths.sorted(Comparator.reverseOrder()).forEach(path -> path.toFile().delete());
        } catch (IOException missing) {
            // It is gone already.
        }
    }
}
