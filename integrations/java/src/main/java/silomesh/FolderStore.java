package silomesh;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.AccessDeniedException;
import java.nio.file.DirectoryStream;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.FileAttribute;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.HexFormat;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.ThreadLocalRandom;
import java.util.zip.CRC32;

/**
 * Saves as files that are replaced atomically. A file has a format number, the three parts with their lengths, and a
 * CRC-32.
 *
 * <p>Writers take no lock, which a frozen server could hold for ever. An attempt creates a file, deletes those of all other
 * attempts, checks the stored revision, and renames its file over the save. Of two attempts, the later one either deletes the
 * other's file, so that its rename fails, or reads its revision.
 */
final class FolderStore implements SaveStore {
    /** "SMS1" in ASCII. */
    private static final int FORMAT = 0x534d5331;
    private static final int LONGEST_NAME = 200;
    private static final long FIRST_PAUSE_MS = 4;
    private static final long LONGEST_PAUSE_MS = 250;

    private final Path folder;
    /** A folder that was there once is never created again, because every player would be taken for a new one. */
    private volatile boolean mayCreate;

    FolderStore(Path folder, boolean create) {
        this.folder = folder;
        this.mayCreate = create;
    }

    @Override
    public Optional<Save> read(Scope scope) throws IOException {
        Path file = fileOf(scope);
        requireFolder();
        try {
            return Optional.of(decode(ByteBuffer.wrap(Files.readAllBytes(file)), file));
        } catch (NoSuchFileException firstLogin) {
            requireFolder();
            return Optional.empty();
        }
    }

    @Override
    public boolean write(Scope scope, Save save, String replaces) throws IOException, InterruptedException {
        Path attempts = folder.resolve(nameOf(scope) + ".attempts");
        for (long pauseMs = FIRST_PAUSE_MS; ; pauseMs = Math.min(2 * pauseMs, LONGEST_PAUSE_MS)) {
            requireFolder();
            try {
                Files.createDirectory(attempts, permitting("rwx------"));
            } catch (FileAlreadyExistsException usual) {
                // It stays from one write to the next.
            }
            Path attempt = attempts.resolve(UUID.randomUUID().toString());
            try {
                Files.write(Files.createFile(attempt, permitting("rw-------")), encode(save), StandardOpenOption.WRITE);
                return swap(scope, attempt, replaces);
            } catch (NoSuchFileException displaced) {
                Thread.sleep(ThreadLocalRandom.current().nextLong(pauseMs));
            } finally {
                Files.deleteIfExists(attempt);
            }
        }
    }

    private boolean swap(Scope scope, Path attempt, String replaces) throws IOException {
        try (FileChannel file = FileChannel.open(attempt, StandardOpenOption.WRITE)) {
            file.force(true);
        }
        try (DirectoryStream<Path> rivals = Files.newDirectoryStream(attempt.getParent(), each -> !each.equals(attempt))) {
            for (Path rival : rivals) {
                Files.deleteIfExists(rival);
            }
        }
        boolean isExpected = Objects.equals(read(scope).map(Save::revision).orElse(null), replaces);
        if (isExpected) {
            Files.move(attempt, fileOf(scope), StandardCopyOption.ATOMIC_MOVE);
        }
        // A refused write may be the repeat of one whose rename has yet to be synced.
        syncFolder();
        return isExpected;
    }

    private void requireFolder() throws IOException {
        if (mayCreate) {
            Files.createDirectories(folder, permitting("rwx------"));
            mayCreate = false;
        } else if (!Files.isDirectory(folder)) {
            throw new IOException("the folder of the saves is missing; restore or create " + folder);
        }
    }

    /** Saves are for their owner alone. A file system without such permissions goes by those of the parent folder. */
    private FileAttribute<?>[] permitting(String permissions) {
        return folder.getFileSystem().supportedFileAttributeViews().contains("posix")
                ? new FileAttribute<?>[] {PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString(permissions))}
                : new FileAttribute<?>[0];
    }

    private Path fileOf(Scope scope) {
        return folder.resolve(nameOf(scope) + ".save");
    }

    private void syncFolder() throws IOException {
        try (FileChannel directory = FileChannel.open(folder)) {
            directory.force(true);
        } catch (AccessDeniedException windows) {
            // Windows cannot open a directory to sync it.
        }
    }

    /** Capitals are escaped too, because some file systems ignore case. */
    private static String nameOf(Scope scope) {
        byte[] bytes = (scope.kind() + "-" + scope.id()).getBytes(StandardCharsets.UTF_8);
        StringBuilder name = new StringBuilder();
        for (byte each : bytes) {
            boolean isPlain = each >= 'a' && each <= 'z' || each >= '0' && each <= '9' || each == '-' || each == '_';
            name.append(isPlain ? Character.toString(each) : "%" + HexFormat.of().toHexDigits(each));
        }
        return name.length() <= LONGEST_NAME
                ? name.toString()
                : name.substring(0, LONGEST_NAME) + "~" + UUID.nameUUIDFromBytes(bytes);
    }

    private static byte[] encode(Save save) {
        List<byte[]> parts = List.of(save.state(), save.stamp(), save.revision().getBytes(StandardCharsets.UTF_8));
        int size = 2 * Integer.BYTES + parts.stream().mapToInt(part -> Integer.BYTES + part.length).sum();
        ByteBuffer bytes = ByteBuffer.allocate(size).putInt(FORMAT);
        parts.forEach(part -> bytes.putInt(part.length).put(part));
        return bytes.putInt(checksumOf(bytes)).array();
    }

    private static Save decode(ByteBuffer bytes, Path file) {
        int end = bytes.capacity() - Integer.BYTES;
        if (end < Integer.BYTES || bytes.getInt() != FORMAT || bytes.getInt(end) != checksumOf(bytes)) {
            throw SiloMeshException.refused("SAVE_DAMAGED", file + " is truncated or altered; restore it");
        }
        return new Save(nextPart(bytes), nextPart(bytes), new String(nextPart(bytes), StandardCharsets.UTF_8));
    }

    private static byte[] nextPart(ByteBuffer bytes) {
        byte[] part = new byte[bytes.getInt()];
        bytes.get(part);
        return part;
    }

    private static int checksumOf(ByteBuffer file) {
        CRC32 checksum = new CRC32();
        checksum.update(file.array(), 0, file.capacity() - Integer.BYTES);
        return (int) checksum.getValue();
    }
}
