package silomesh;

import java.io.IOException;
import java.lang.System.Logger.Level;
import java.nio.charset.StandardCharsets;
import java.nio.file.DirectoryNotEmptyException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermission;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import java.util.UUID;

/** What the jar does in the node's data directory on behalf of an owner who has no shell. */
record DataFolder(Path directory) {
    private static final String USED_INVITE = "invite.used";
    private static final List<String> SECRETS = List.of("mesh.key", "mesh-rotated.key", "server.key", "game-api.token");

    /** Only a hash is kept, because a token may have uses left. */
    void recordInvite(String invite) throws IOException {
        Files.write(directory.resolve(USED_INVITE), hashOf(invite));
    }

    /** A plugin passes the same invite at every start. Another one means that its owner expects a change. */
    void checkInvite(String invite) throws IOException {
        Path used = directory.resolve(USED_INVITE);
        if (invite.isEmpty() || Files.exists(used) && Arrays.equals(Files.readAllBytes(used), hashOf(invite))) {
            return;
        }
        String given = invite.equalsIgnoreCase(EmbeddedNode.FOUND) ? "\"found\"" : "the invite";
        Workers.LOG.log(Level.WARNING, given + " has no effect, because this server belongs to a mesh already."
                + " To stay in it, leave the invite empty. To begin as a new server without its items, stop the game,"
                + " rename " + directory + ", and change server in " + NodeSettings.FILE);
    }

    /** A panel's archive makes every file readable for all. A group that was given access on purpose keeps it. */
    void protectSecrets() {
        for (String name : SECRETS) {
            Path file = directory.resolve(name);
            try {
                if (Files.getPosixFilePermissions(file).contains(PosixFilePermission.OTHERS_READ)) {
                    Files.setPosixFilePermissions(file, PosixFilePermissions.fromString("rw-------"));
                }
            } catch (IOException | UnsupportedOperationException unchanged) {
                // The file is missing or has no mode. The node warns of a key that stays readable.
            }
        }
    }

    /** Moves the data out of the way, under a name that tells of an unfinished restore. */
    void beginRestore() throws IOException {
        Files.move(directory, duringRestore());
    }

    /** Returns where the former data is kept. */
    Path finishRestore() throws IOException {
        Path invite = duringRestore().resolve(USED_INVITE);
        if (Files.exists(invite)) {
            Files.write(directory.resolve(USED_INVITE), Files.readAllBytes(invite));
        }
        return Files.move(duringRestore(), sibling("before-restore-" + System.currentTimeMillis()));
    }

    /** Puts the former data back. A restore that fails empties its directory, unless it is killed. */
    void undoUnfinishedRestore() throws IOException {
        if (!Files.exists(duringRestore())) {
            return;
        }
        try {
            Files.deleteIfExists(directory);
        } catch (DirectoryNotEmptyException killed) {
            Files.move(directory, sibling("failed-restore-" + System.currentTimeMillis()));
        }
        Files.move(duringRestore(), directory);
    }

    /** The command of a game that was killed may still be running, so only the owner can put the former data back. */
    void requireNoRestore() {
        if (Files.exists(duringRestore())) {
            throw SiloMeshException.refused("CONFIG_INVALID", "a restore was interrupted. Delete " + directory + ", give "
                    + duringRestore() + " that name again, start the game, and repeat the restore");
        }
    }

    private Path duringRestore() {
        return sibling("during-restore");
    }

    private Path sibling(String suffix) {
        return directory.resolveSibling(directory.getFileName() + "." + suffix);
    }

    private static byte[] hashOf(String invite) {
        UUID hash = UUID.nameUUIDFromBytes(invite.toLowerCase(Locale.ROOT).getBytes(StandardCharsets.UTF_8));
        return hash.toString().getBytes(StandardCharsets.UTF_8);
    }
}
