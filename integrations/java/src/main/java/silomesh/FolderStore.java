package silomesh;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.AccessDeniedException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.util.HexFormat;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.UUID;
import java.util.zip.CRC32;

/**
 * Saves as files that are replaced atomically. A file has a format number, the three parts with their lengths, and a
 * CRC-32. Writers exclude each other with a lock of the operating system, which a crash releases.
 */
final class FolderStore implements SaveStore {
    /** "SMS1" in ASCII. */
    private static final int FORMAT = 0x534d5331;
    private static final int LONGEST_NAME = 200;
    private static final long LOCK_TIMEOUT_MS = 5_000;
    private static final long LOCK_AGAIN_MS = 5;

    private final Path folder;

    FolderStore(Path folder) {
        this.folder = folder;
    }

    @Override
    public Optional<Save> read(Scope scope) throws IOException {
        Path file = folder.resolve(nameOf(scope) + ".save");
        try {
            return Optional.of(decode(ByteBuffer.wrap(Files.readAllBytes(file)), file));
        } catch (NoSuchFileException firstLogin) {
            return Optional.empty();
        }
    }

    @Override
    public boolean write(Scope scope, Save save, String replaces) throws IOException, InterruptedException {
        if (!Files.isDirectory(folder)) {
            Files.createDirectories(folder);
        }
        String name = nameOf(scope);
        Path lockFile = folder.toRealPath().resolve(name + ".lock");
        // A file lock belongs to the whole process. An interned string excludes its threads, even across class loaders.
        synchronized (lockFile.toString().intern()) {
            try (FileChannel lock = FileChannel.open(lockFile, StandardOpenOption.CREATE, StandardOpenOption.WRITE)) {
                for (long waitedMs = 0; lock.tryLock() == null; waitedMs += LOCK_AGAIN_MS) {
                    if (waitedMs >= LOCK_TIMEOUT_MS) {
                        throw new IOException("another process keeps " + lockFile + " locked");
                    }
                    Thread.sleep(LOCK_AGAIN_MS);
                }
                if (!Objects.equals(read(scope).map(Save::revision).orElse(null), replaces)) {
                    return false;
                }
                replace(name, encode(save));
                return true;
            }
        }
    }

    private void replace(String name, byte[] bytes) throws IOException {
        Path temporary = Files.write(folder.resolve(name + ".tmp"), bytes);
        try (FileChannel file = FileChannel.open(temporary, StandardOpenOption.WRITE)) {
            file.force(true);
        }
        Files.move(temporary, folder.resolve(name + ".save"), StandardCopyOption.ATOMIC_MOVE);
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
