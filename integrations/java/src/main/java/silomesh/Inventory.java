package silomesh;

import java.util.Map;
import java.util.concurrent.CompletableFuture;

/**
 * The items of a player or a chest, and the save in which the engine keeps them. The stamp follows a change only after
 * {@link #insert} or {@link #extract} has returned, so neither may save the inventory or end the session. Such a save
 * is refused at its next login, with {@code SAVE_UNVERIFIABLE}.
 */
public interface Inventory extends ItemContainer {
    @Override
    long count(Item item);

    @Override
    long extract(Item item, long most);

    @Override
    long insert(Item item, long most);

    @Override
    default long spaceFor(Item item) {
        return ItemContainer.super.spaceFor(item);
    }

    @Override
    default long spaceFor(Item item, Map<Item, Long> arriving) {
        return ItemContainer.super.spaceFor(item, arriving);
    }

    /**
     * Puts the stamp where the engine saves it atomically with the items, such as in the data of the player or the
     * block entity. It is called with every change, so it must only set a value in memory, and mark that as changed. Debts can make it
     * longer than an NBT string, so use {@link BinaryInventory} there.
     */
    void keep(String stamp);

    /**
     * Returns a future that completes, on any thread, once the items and the stamp as they are now are on disk. The future
     * must fail if that save does. A session calls it only when it begins or is closed, unless it is to {@link SessionBuilder#saveAlone}.
     *
     * <p>A player who has just logged in can be saved at once. For a chest, wait for the next autosave, or for the save at its
     * unload. A chunk that is written ahead of the autosave has items that the players' saves still have too, which a crash would double.
     */
    CompletableFuture<?> save();
}
