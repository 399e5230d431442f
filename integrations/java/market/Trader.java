import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.Map;
import silomesh.Item;
import silomesh.StoredInventory;

/** A player of the {@link Market}, whose state is the text "diamonds emeralds". A new one has 100 of each. */
final class Trader implements StoredInventory {
    static final Item DIAMOND = Item.of("diamond");
    static final Item EMERALD = Item.of("emerald");

    private final Map<Item, Long> items = new HashMap<>();

    @Override
    public void apply(byte[] state) {
        String[] counts = (state == null ? "100 100" : new String(state, StandardCharsets.UTF_8)).split(" ");
        items.put(DIAMOND, Long.parseLong(counts[0]));
        items.put(EMERALD, Long.parseLong(counts[1]));
    }

    @Override
    public byte[] snapshot() {
        return (count(DIAMOND) + " " + count(EMERALD)).getBytes(StandardCharsets.UTF_8);
    }

    @Override
    public Map<Item, Long> itemCounts() {
        return items;
    }

    @Override
    public long count(Item item) {
        return items.getOrDefault(item, 0L);
    }

    @Override
    public long extract(Item item, long most) {
        items.merge(item, -most, Long::sum);
        return most;
    }

    @Override
    public long insert(Item item, long most) {
        items.merge(item, most, Long::sum);
        return most;
    }
}
