package silomesh;

import java.lang.System.Logger.Level;
import java.util.LinkedHashMap;
import java.util.Map;

/**
 * An inventory with the items that it is owed or owes. The save holds both, so moving items between them never involves
 * a storage. Every such move ends with a new stamp, or is reversed.
 */
final class Account {
    /** Several takes of everything into an inventory without a limit must not overflow their sum. */
    private static final long MOST_EXPECTED = 1L << 46;

    private final Scope scope;
    private final ItemContainer inventory;
    private final Runnable stamp;
    private final Map<Item, Long> owed = new LinkedHashMap<>();
    /** Items that have left the inventory and whose move is unanswered. A save counts them as owed. */
    private final Map<Item, Long> offered = new LinkedHashMap<>();
    /** What the takes in flight may bring. It holds space until they are answered. */
    private final Map<Item, Long> expected = new LinkedHashMap<>();
    private boolean isMoving;
    private boolean isChanging;
    private boolean isFrozen;
    private boolean hasWarned;

    /** {@code stamp} stores the present state of this account, or throws. */
    Account(Scope scope, ItemContainer inventory, Runnable stamp) {
        this.scope = scope;
        this.inventory = inventory;
        this.stamp = stamp;
    }

    Map<Item, Long> debts() {
        return new LinkedHashMap<>(owed);
    }

    long count(Item item) {
        return inventory.count(item);
    }

    /** Whether items have arrived that did not fit. */
    boolean isOwedItems() {
        return owed.values().stream().anyMatch(amount -> amount > 0);
    }

    Map<Item, Long> forStamp() {
        Map<Item, Long> all = debts();
        offered.forEach((item, amount) -> Stamp.book(all, item, amount));
        return all;
    }

    /** Whether a method of the inventory is running, so that it and the account may disagree. */
    boolean isMoving() {
        return isMoving;
    }

    /** Whether the inventory may have changed in a way that this account does not know yet. */
    boolean isChanging() {
        return isChanging;
    }

    /** Settles nothing more, because the session has ended or the inventory is gone. */
    void freeze() {
        isFrozen = true;
    }

    void owe(Item item, long amount) {
        Stamp.book(owed, item, amount);
    }

    /** How many of an item fit beside the takes in flight, the given items, and what is owed of that kind. */
    long spaceFor(Item item, Map<Item, Long> beside) {
        Map<Item, Long> arriving = new LinkedHashMap<>(expected);
        beside.forEach((other, amount) -> Stamp.book(arriving, other, Math.min(amount, MOST_EXPECTED)));
        long space = inventory.spaceFor(item, arriving);
        return Math.max(0, space - Math.max(0, owed.getOrDefault(item, 0L)));
    }

    /** Holds space for the items of a take, or frees it if the sign is negative. */
    void expect(Map<Item, Long> items, int sign) {
        items.forEach((item, amount) -> Stamp.book(expected, item, sign * Math.min(amount, MOST_EXPECTED)));
    }

    /** Takes up to {@code most} out of the inventory for a move, and returns how many. */
    long offer(Item item, long most) {
        return -exchange(offered, item, -most);
    }

    /** The move of offered items has ended. They are owed again, less what the caller then books as moved. */
    void takeBack(Map<Item, Long> items) {
        items.forEach((item, amount) -> {
            Stamp.book(offered, item, -amount);
            owe(item, amount);
        });
    }

    /**
     * Gives and takes as much of each debt as is possible. Removals come first, as they make space, and again last,
     * because the node may spell an item differently from the game.
     */
    void settle() {
        for (int sign : new int[] {-1, 1, -1}) {
            for (Map.Entry<Item, Long> debt : debts().entrySet()) {
                if (Long.signum(debt.getValue()) == sign && debt.getKey().isComplete() && !isFrozen) {
                    try {
                        exchange(owed, debt.getKey(), debt.getValue());
                    } catch (RuntimeException | Error failure) {
                        warn(failure);
                    }
                }
            }
        }
    }

    /** Adds items to the inventory, or removes them if negative, and books the opposite. Returns the change. */
    private long exchange(Map<Item, Long> book, Item item, long wanted) {
        isMoving = true;
        try {
            long change = move(item, wanted, stamp);
            if (isChanging) {
                Stamp.book(book, item, -change);
                isChanging = false;
                try {
                    stamp.run();
                } catch (RuntimeException | Error failure) {
                    Stamp.book(book, item, -move(item, -change, () -> {}));
                    // The game may have refused only the longer stamp, and must not be left with the announcement.
                    isChanging = false;
                    GameThread.run(stamp);
                    throw failure;
                }
            }
            return change;
        } finally {
            isChanging = false;
            isMoving = false;
        }
    }

    /**
     * A method that fails may still have changed some slots, so the inventory is then counted again. {@code announce}
     * runs before any change, and stamps a save from within the method as such.
     */
    private long move(Item item, long wanted, Runnable announce) {
        long before = inventory.count(item);
        long most = wanted > 0 ? wanted : Math.min(-wanted, before);
        if (most <= 0) {
            return 0;
        }
        isChanging = true;
        announce.run();
        try {
            long moved = wanted > 0 ? inventory.insert(item, most) : inventory.extract(item, most);
            if (moved < 0 || moved > most) {
                throw new IllegalStateException("a number from 0 to " + most + " expected, not " + moved);
            }
            return wanted > 0 ? moved : -moved;
        } catch (RuntimeException | Error failure) {
            warn(failure);
            return inventory.count(item) - before;
        }
    }

    private void warn(Throwable failure) {
        if (!hasWarned) {
            hasWarned = true;
            Workers.LOG.log(Level.ERROR, "the inventory of " + scope + " has failed", failure);
        }
    }
}
