import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.List;
import java.util.Map;
import silomesh.Item;

/** A player in a folder that all games share. One file has the save, and another names the game that has the player. */
final class SavedPlayer extends SharedChest.Player {
    final String name;
    private final Path folder;

    SavedPlayer(Path folder, String name) {
        this.folder = folder;
        this.name = name;
    }

    void load(Map<String, Long> kit) throws IOException {
        Path file = folder.resolve(name + ".save");
        if (Files.notExists(file)) {
            items.putAll(kit);
            return;
        }
        List<String> lines = Files.readAllLines(file);
        stamp = lines.get(0);
        for (String line : lines.subList(1, lines.size())) {
            String[] amountAndKey = line.split(" ", 2);
            items.put(amountAndKey[1], Long.parseLong(amountAndKey[0]));
        }
    }

    /** The play names every item by its key. */
    @Override
    public String kindOf(Item item) {
        return item.text();
    }

    @Override
    public void save() {
        StringBuilder text = new StringBuilder(stamp == null ? "" : stamp).append('\n');
        items.forEach((key, amount) -> text.append(amount).append(' ').append(key).append('\n'));
        replace(name + ".save", text);
    }

    void sendTo(String game) {
        replace(name + ".at", game);
    }

    /** The play kills processes and not the machine, so a rename is durable enough. */
    private void replace(String file, CharSequence text) {
        try {
            Path temporary = Files.writeString(folder.resolve(file + ".new"), text);
            Files.move(temporary, folder.resolve(file), StandardCopyOption.ATOMIC_MOVE);
        } catch (IOException failure) {
            throw new UncheckedIOException(failure);
        }
    }
}
