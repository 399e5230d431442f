package silomesh;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.DisabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;

final class FolderStoreTest {
    @Test
    @DisabledOnOs(OS.WINDOWS)
    void onlyTheOwnerCanReadTheSaves(@TempDir Path parent) throws Exception {
        Path folder = parent.resolve("saves");
        SaveStore.folder(folder).write(Scope.player("ann"), new SaveStore.Save(new byte[1], new byte[1], "1"), null);
        List<String> permissions = new ArrayList<>();
        try (Stream<Path> paths = Files.walk(folder)) {
            for (Path path : paths.sorted().toList()) {
                permissions.add(PosixFilePermissions.toString(Files.getPosixFilePermissions(path)));
            }
        }
        assertEquals(List.of("rwx------", "rwx------", "rw-------"), permissions, "the folder, the attempts and the save");
    }
}
