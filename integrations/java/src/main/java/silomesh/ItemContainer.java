package silomesh;

import java.math.BigInteger;
import java.util.Map;

/**
 * The items of a player or a chest. An {@link InventorySession} calls these methods on its executor, with items of the
 * game and of the node. Compare them with {@link Item#equals}, or go by {@link Item#kind}.
 */
public interface ItemContainer {
    /** How many of an item it holds. A method that throws or returns an impossible amount is checked against this. */
    long count(Item item);

    /** Removes up to {@code most} of an item, which is never more than its count, and returns how many it removed. */
    long extract(Item item, long most);

    /** Adds up to {@code most} of an item, and returns how many fitted. It must not drop the rest into the world. */
    long insert(Item item, long most);

    /** How many of an item would fit. What is taken and then does not fit stays owed to the inventory. */
    default long spaceFor(Item item) {
        return Long.MAX_VALUE;
    }

    /**
     * How many of an item would fit once other items have arrived, those of takes in flight or of the same trade. By
     * default each of them uses up the same share of all space as of its own, which is exact for a limit on the number
     * or the weight. Override it to count slots exactly.
     */
    default long spaceFor(Item item, Map<Item, Long> arriving) {
        long space = spaceFor(item);
        long left = space;
        for (Map.Entry<Item, Long> other : arriving.entrySet()) {
            if (left <= 0 || space == Long.MAX_VALUE) {
                break;
            }
            long own = spaceFor(other.getKey());
            if (own > 0 && own < Long.MAX_VALUE) {
                BigInteger unused = BigInteger.valueOf(Math.max(0, own - other.getValue()));
                left -= space - unused.multiply(BigInteger.valueOf(space)).divide(BigInteger.valueOf(own)).longValue();
            }
        }
        return Math.max(0, left);
    }
}
