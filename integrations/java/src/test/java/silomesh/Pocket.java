package silomesh;

import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.CompletableFuture;

/** An inventory with a limit, whose methods can be made to fail. Its items are named by their keys. */
final class Pocket implements Inventory {
    final Map<String, Long> items = new HashMap<>();
    String stamp;
    long size = Long.MAX_VALUE;
    boolean throwsAfterInsert;
    boolean refusesStamps;
    /** How often a session has asked for a save. */
    int saves;
    Runnable afterInsert = () -> {};
    CompletableFuture<?> nextSave = CompletableFuture.completedFuture(null);

    Pocket(Map<String, Long> items) {
        this.items.putAll(items);
    }

    /** What the engine would write at this moment, loaded again. */
    Pocket saved() {
        Pocket copy = new Pocket(items);
        copy.stamp = stamp;
        return copy;
    }

    @Override
    public long count(Item item) {
        return items.getOrDefault(item.text(), 0L);
    }

    @Override
    public long extract(Item item, long most) {
        items.merge(item.text(), -most, Long::sum);
        return most;
    }

    @Override
    public long insert(Item item, long most) {
        long added = Math.min(most, spaceFor(item));
        items.merge(item.text(), added, Long::sum);
        afterInsert.run();
        if (throwsAfterInsert) {
            throw new AssertionError("a listener of the inventory fails on purpose");
        }
        return added;
    }

    @Override
    public long spaceFor(Item item) {
        return Math.max(0, size - items.values().stream().mapToLong(Long::longValue).sum());
    }

    @Override
    public void keep(String next) {
        if (refusesStamps) {
            throw new IllegalStateException("the stamp is refused on purpose");
        }
        stamp = next;
    }

    @Override
    public CompletableFuture<?> save() {
        saves++;
        return nextSave;
    }
}
