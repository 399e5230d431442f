package silomesh;

import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.lang.System.Logger.Level;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.Properties;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import java.util.zip.CRC32;
import java.util.zip.CheckedInputStream;
import java.util.zip.ZipEntry;
import java.util.zip.ZipInputStream;

/** The Node.js and the library that {@code npm run jar} has put into the jar, unpacked into a folder. */
record BundledRuntime(Path directory) {
    private static final boolean IS_WINDOWS = System.getProperty("os.name").startsWith("Windows");
    /** The names that jars have given to the directory of a runtime, and to the entries in it. */
    private static final Pattern OWN_DIRECTORY = Pattern.compile("[0-9a-f]{16}|unpacking-\\d+");
    private static final List<String> OWN_ENTRIES = List.of("node", "node.exe", "LICENSE-nodejs", "silo-mesh");

    /**
     * Unpacks the files that are missing or damaged below {@code parent}, as after a power cut or an interrupted upload,
     * and removes the runtimes of other jars.
     */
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
        try (Stream<Path> others = Files.list(Files.createDirectories(parent))) {
            others.filter(other -> !other.equals(directory)).forEach(BundledRuntime::removeIfRuntime);
        }
        Set<String> damaged = damagedIn(directory);
        if (!damaged.isEmpty()) {
            if (Files.exists(directory)) {
                Workers.LOG.log(Level.WARNING, "repairing " + damaged.size() + " of the files in " + directory);
            }
            extract(damaged, directory);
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

    private static Set<String> damagedIn(Path directory) throws IOException {
        try (InputStream in = resource("runtime.checksums")) {
            return new String(in.readAllBytes(), StandardCharsets.UTF_8).lines()
                    .map(line -> line.split(" ", 2))
                    .filter(fields -> !hasChecksum(directory.resolve(fields[1]), Long.parseLong(fields[0])))
                    .map(fields -> fields[1])
                    .collect(Collectors.toSet());
        }
    }

    private static boolean hasChecksum(Path file, long checksum) {
        try (CheckedInputStream in = new CheckedInputStream(Files.newInputStream(file), new CRC32())) {
            in.transferTo(OutputStream.nullOutputStream());
            return in.getChecksum().getValue() == checksum;
        } catch (IOException unreadable) {
            return false;
        }
    }

    private static void extract(Set<String> names, Path directory) throws IOException {
        try (ZipInputStream zip = new ZipInputStream(resource("runtime.zip"))) {
            for (ZipEntry entry = zip.getNextEntry(); entry != null; entry = zip.getNextEntry()) {
                if (names.contains(entry.getName())) {
                    Path file = directory.resolve(entry.getName());
                    Files.createDirectories(file.getParent());
                    Files.copy(zip, file, StandardCopyOption.REPLACE_EXISTING);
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

    /** An owner may keep files here too, such as another Node.js. They stay, and so does a directory that holds one. */
    private static void removeIfRuntime(Path directory) {
        if (OWN_DIRECTORY.matcher(directory.getFileName().toString()).matches()
                && Files.isDirectory(directory, LinkOption.NOFOLLOW_LINKS)) {
            OWN_ENTRIES.forEach(name -> removeQuietly(directory.resolve(name)));
            directory.toFile().delete();
        }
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
