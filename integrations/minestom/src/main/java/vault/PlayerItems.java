package vault;

import static net.minestom.server.utils.inventory.PlayerInventoryUtils.CRAFT_RESULT;
import static net.minestom.server.utils.inventory.PlayerInventoryUtils.CRAFT_SLOT_1;
import static net.minestom.server.utils.inventory.PlayerInventoryUtils.CRAFT_SLOT_4;

import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.PrimitiveIterator;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import net.kyori.adventure.nbt.BinaryTagIO;
import net.kyori.adventure.nbt.CompoundBinaryTag;
import net.minestom.server.inventory.PlayerInventory;
import net.minestom.server.inventory.TransactionOption;
import net.minestom.server.item.ItemStack;
import silomesh.Item;
import silomesh.StoredInventory;

/**
 * All stacks of a player, as a session moves and saves them: the slots with the armour and the crafting grid, the cursor,
 * and those that wait for space. The result of the grid is only a picture. Every method runs on the player's thread.
 */
final class PlayerItems implements StoredInventory {
    /** The places outside the inventory's slots follow its last one. */
    private static final int CURSOR = PlayerInventory.INVENTORY_SIZE;
    private static final int FIRST_WAITING = CURSOR + 1;

    private final PlayerInventory inventory;
    private final List<ItemStack> starterKit;
    private final Runnable closeWindow;
    /** What {@link #putAway} could not fit. {@link #spaceFor} admits nothing from the vault meanwhile. */
    private final List<ItemStack> waiting = new ArrayList<>();

    PlayerItems(PlayerInventory inventory, List<ItemStack> starterKit, Runnable closeWindow) {
        this.inventory = inventory;
        this.starterKit = starterKit;
        this.closeWindow = closeWindow;
    }

    /** Empties the cursor and the crafting grid into the inventory. Minestom would drop or destroy the cursor's stack. */
    void putAway() {
        for (int place : IntStream.concat(IntStream.of(CURSOR), IntStream.rangeClosed(CRAFT_SLOT_1, CRAFT_SLOT_4)).toArray()) {
            if (!get(place).isAir()) {
                waiting.add(get(place));
                set(place, ItemStack.AIR);
            }
        }
        giveWaiting();
    }

    void giveWaiting() {
        waiting.replaceAll(stack -> stack.isAir() ? stack : inventory.addItemStack(stack, TransactionOption.ALL));
        waiting.removeIf(ItemStack::isAir);
    }

    List<ItemStack> waiting() {
        return List.copyOf(waiting);
    }

    /** Once the last save has the stacks, nothing may be left that could be dropped too. */
    void clear() {
        waiting.clear();
        inventory.clear();
    }

    @Override
    public long count(Item item) {
        return stacks().filter(Stacks.stackOf(item)::isSimilar).mapToLong(ItemStack::amount).sum();
    }

    @Override
    public Map<Item, Long> itemCounts() {
        return stacks().collect(Collectors.groupingBy(Stacks::itemOf, Collectors.summingLong(ItemStack::amount)));
    }

    /** It reaches every place, so that wearing or lifting an item does not keep it from a correction. */
    @Override
    public long extract(Item item, long most) {
        ItemStack kind = Stacks.stackOf(item);
        long left = most;
        for (int place : places().toArray()) {
            ItemStack stack = get(place);
            if (left > 0 && kind.isSimilar(stack)) {
                int amount = (int) Math.min(left, stack.amount());
                set(place, stack.consume(amount));
                left -= amount;
            }
        }
        return most - left;
    }

    @Override
    public long insert(Item item, long most) {
        int amount = (int) Math.min(most, spaceFor(item));
        if (amount == 0) {
            return 0;
        }
        return amount - inventory.addItemStack(Stacks.stackOf(item).withAmount(amount), TransactionOption.ALL).amount();
    }

    @Override
    public long spaceFor(Item item) {
        ItemStack kind = Stacks.stackOf(item);
        if (kind.isAir() || !waiting.isEmpty()) {
            return 0;
        }
        return Arrays.stream(inventory.getItemStacks(), 0, inventory.getInnerSize())
                .filter(stack -> stack.isAir() || stack.isSimilar(kind))
                .mapToLong(stack -> Math.max(0, kind.maxStackSize() - stack.amount()))
                .sum();
    }

    @Override
    public void beforeLastSave() {
        closeWindow.run();
    }

    @Override
    public byte[] snapshot() {
        CompoundBinaryTag.Builder saved = CompoundBinaryTag.builder();
        PrimitiveIterator.OfInt free = freePlaces().iterator();
        places().forEach(place -> {
            int savedAt = place < FIRST_WAITING ? place : free.nextInt();
            saved.put(savedAt == CURSOR ? "cursor" : Integer.toString(savedAt), get(place).toItemNBT());
        });
        ByteArrayOutputStream bytes = new ByteArrayOutputStream();
        try {
            BinaryTagIO.writer().write(saved.build(), bytes);
        } catch (IOException failure) {
            throw new UncheckedIOException(failure);
        }
        return bytes.toByteArray();
    }

    @Override
    public void apply(byte[] state) {
        clear();
        if (state == null) {
            starterKit.forEach(inventory::addItemStack);
            return;
        }
        CompoundBinaryTag saved;
        try {
            saved = BinaryTagIO.unlimitedReader().read(new ByteArrayInputStream(state));
        } catch (IOException failure) {
            throw new UncheckedIOException(failure);
        }
        for (String name : saved.keySet()) {
            ItemStack stack = ItemStack.fromItemNBT(saved.getCompound(name));
            int place = name.equals("cursor") ? CURSOR : Integer.parseInt(name);
            // A save of 0.4.0 may have a real stack in the place of the result.
            if (place >= FIRST_WAITING || place == CRAFT_RESULT) {
                waiting.add(stack);
            } else {
                set(place, stack);
            }
        }
        putAway();
    }

    /** The places that have a stack. */
    private IntStream places() {
        return IntStream.range(0, FIRST_WAITING + waiting.size()).filter(place -> place != CRAFT_RESULT && !get(place).isAir());
    }

    /** Where a save has the waiting stacks. Empty slots come first, and then the places from {@link #FIRST_WAITING} on. */
    private IntStream freePlaces() {
        // The cursor is no such place, because closing a window destroys a stack there.
        IntStream aside = IntStream.rangeClosed(CRAFT_SLOT_1, CRAFT_SLOT_4);
        IntStream empty = IntStream.concat(IntStream.range(0, inventory.getInnerSize()), aside).filter(place -> get(place).isAir());
        return IntStream.concat(empty, IntStream.range(FIRST_WAITING, FIRST_WAITING + waiting.size()));
    }

    private Stream<ItemStack> stacks() {
        return places().mapToObj(this::get);
    }

    private ItemStack get(int place) {
        if (place >= FIRST_WAITING) {
            return waiting.get(place - FIRST_WAITING);
        }
        return place == CURSOR ? inventory.getCursorItem() : inventory.getItemStack(place);
    }

    private void set(int place, ItemStack stack) {
        if (place >= FIRST_WAITING) {
            waiting.set(place - FIRST_WAITING, stack);
        } else if (place == CURSOR) {
            inventory.setCursorItem(stack);
        } else {
            inventory.setItemStack(place, stack);
        }
    }
}
