package silomesh;

import java.util.Map;

/** A player whose whole state is a number of gems. A new one has 64. */
final class Purse implements StoredInventory {
    static final Item GEM = Item.of("gem");

    long gems;
    Runnable afterInsert = () -> {};
    Runnable beforeChange = () -> {};
    Runnable beforeCounts = () -> {};

    @Override
    public void apply(byte[] state) {
        gems = state == null ? 64 : state[0];
    }

    @Override
    public byte[] snapshot() {
        return new byte[] {Byte.parseByte(Long.toString(gems))};
    }

    @Override
    public Map<Item, Long> itemCounts() {
        beforeCounts.run();
        return Map.of(GEM, gems);
    }

    @Override
    public long count(Item item) {
        return gems;
    }

    @Override
    public long extract(Item item, long most) {
        beforeChange.run();
        gems -= most;
        return most;
    }

    @Override
    public long insert(Item item, long most) {
        beforeChange.run();
        gems += most;
        afterInsert.run();
        return most;
    }
}
