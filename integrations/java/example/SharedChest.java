import static java.nio.file.StandardOpenOption.READ;
import static java.nio.file.StandardOpenOption.WRITE;

import java.io.File;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import silomesh.Item;
import silomesh.SaveSession;
import silomesh.Scope;
import silomesh.SiloMeshClient;
import silomesh.SiloMeshException;
import silomesh.Storage;

/** A plugin's chest: a player moves items between an inventory and a storage that all servers share. */
public final class SharedChest implements SaveSession.Handler<Map<String, Long>> {
    /** The player's items by key. A real plugin reads and changes the game's inventory instead. */
    private final Map<String, Long> inventory;
    private final Path file;
    private SaveSession<Map<String, Long>> session;
    private Storage vault;

    public SharedChest(Path file, Map<String, Long> starterKit) {
        this.file = file;
        this.inventory = new HashMap<>(starterKit);
    }

    /** Call it when the player logs in, and keep the chest closed until it completes. */
    public CompletableFuture<Void> open(SiloMeshClient mesh, String player) {
        return SaveSession.open(mesh, Scope.player(player), this).thenAccept(opened -> {
            session = opened;
            vault = mesh.storage("vault").in(opened.scope()).by(player);
        });
    }

    /**
     * The items leave the inventory at once, so that the player cannot use them twice, and what does not fit returns.
     */
    public CompletableFuture<Long> put(String key, long most) {
        return session.run(() -> {
            long offered = Math.min(most, inventory.getOrDefault(key, 0L));
            if (offered <= 0) {
                return CompletableFuture.completedFuture(0L);
            }
            give(key, -offered);
            return vault.insert(Item.of(key), offered).whenComplete((inserted, failure) -> {
                if (!SiloMeshException.isIndeterminate(failure)) {
                    give(key, failure == null ? offered - inserted : offered);
                }
            });
        });
    }

    /** The items arrive in the inventory once the node has answered. */
    public CompletableFuture<Long> take(String key, long most) {
        return session.run(() -> vault.take(Item.of(key), most).thenApply(taken -> {
            give(key, taken);
            return taken;
        }));
    }

    /** What the chest's window shows. */
    public CompletableFuture<Storage.Page> page(String search, String after) {
        return vault.list(search, 45, after);
    }

    /** Call it at each autosave, and when the player logs out. */
    public CompletableFuture<Void> save() {
        return session.save();
    }

    @Override
    public Optional<SaveSession.Save<Map<String, Long>>> read() throws IOException {
        if (Files.notExists(file)) {
            return Optional.empty();
        }
        List<String> lines = Files.readAllLines(file);
        Map<String, Long> state = new HashMap<>();
        for (String line : lines.subList(1, lines.size())) {
            String[] amountAndKey = line.split(" ", 2);
            state.put(amountAndKey[1], Long.parseLong(amountAndKey[0]));
        }
        return Optional.of(new SaveSession.Save<>(state, lines.get(0)));
    }

    @Override
    public void apply(Map<String, Long> state) {
        inventory.clear();
        inventory.putAll(state);
    }

    @Override
    public void correct(SaveSession.Correction correction) {
        give(correction.item().key(), correction.amount());
    }

    @Override
    public Map<String, Long> snapshot() {
        return Map.copyOf(inventory);
    }

    @Override
    public void write(SaveSession.Save<Map<String, Long>> save) throws IOException {
        StringBuilder text = new StringBuilder(save.mark()).append('\n');
        save.state().forEach((key, amount) -> text.append(amount).append(' ').append(key).append('\n'));
        Path temporary = file.resolveSibling(file.getFileName() + ".new");
        Files.writeString(temporary, text);
        sync(temporary);
        Files.move(temporary, file, StandardCopyOption.ATOMIC_MOVE);
        // Windows cannot open a directory. Elsewhere the rename survives a power cut only after this.
        if (File.separatorChar == '/') {
            sync(file.toAbsolutePath().getParent());
        }
    }

    private static void sync(Path path) throws IOException {
        try (FileChannel channel = FileChannel.open(path, Files.isDirectory(path) ? READ : WRITE)) {
            channel.force(true);
        }
    }

    private void give(String key, long amount) {
        inventory.merge(key, amount, Long::sum);
    }
}
