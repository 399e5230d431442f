package vault;

import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.Arrays;
import java.util.List;
import net.kyori.adventure.nbt.BinaryTagIO;
import net.kyori.adventure.nbt.CompoundBinaryTag;
import net.minestom.server.inventory.PlayerInventory;
import net.minestom.server.inventory.TransactionOption;
import net.minestom.server.item.ItemStack;
import silomesh.Item;
import silomesh.StoredInventory;

/** A player's slots as a session moves and saves them. Every method runs on the player's thread. */
record PlayerItems(PlayerInventory inventory, List<ItemStack> starterKit) implements StoredInventory {
    private static final String CURSOR = "cursor";

    @Override
    public long count(Item item) {
        ItemStack kind = Stacks.stackOf(item);
        return Arrays.stream(inventory.getItemStacks()).filter(kind::isSimilar).mapToLong(ItemStack::amount).sum();
    }

    /** It reaches the armour too, so that wearing an item does not keep it from a correction. */
    @Override
    public long extract(Item item, long most) {
        ItemStack kind = Stacks.stackOf(item);
        long left = most;
        for (int slot = 0; slot < inventory.getSize() && left > 0; slot++) {
            ItemStack stack = inventory.getItemStack(slot);
            if (kind.isSimilar(stack)) {
                int amount = (int) Math.min(left, stack.amount());
                inventory.setItemStack(slot, stack.consume(amount));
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
        if (kind.isAir()) {
            return 0;
        }
        return Arrays.stream(inventory.getItemStacks(), 0, inventory.getInnerSize())
                .filter(stack -> stack.isAir() || stack.isSimilar(kind))
                .mapToLong(stack -> Math.max(0, kind.maxStackSize() - stack.amount()))
                .sum();
    }

    @Override
    public byte[] snapshot() {
        CompoundBinaryTag.Builder slots = CompoundBinaryTag.builder();
        for (int slot = 0; slot < inventory.getSize(); slot++) {
            put(slots, Integer.toString(slot), inventory.getItemStack(slot));
        }
        put(slots, CURSOR, inventory.getCursorItem());
        ByteArrayOutputStream bytes = new ByteArrayOutputStream();
        try {
            BinaryTagIO.writer().write(slots.build(), bytes);
        } catch (IOException failure) {
            throw new UncheckedIOException(failure);
        }
        return bytes.toByteArray();
    }

    @Override
    public void apply(byte[] state) {
        inventory.clear();
        if (state == null) {
            starterKit.forEach(inventory::addItemStack);
            return;
        }
        CompoundBinaryTag slots;
        try {
            slots = BinaryTagIO.unlimitedReader().read(new ByteArrayInputStream(state));
        } catch (IOException failure) {
            throw new UncheckedIOException(failure);
        }
        for (String slot : slots.keySet()) {
            ItemStack stack = ItemStack.fromItemNBT(slots.getCompound(slot));
            if (slot.equals(CURSOR)) {
                inventory.setCursorItem(stack);
            } else {
                inventory.setItemStack(Integer.parseInt(slot), stack);
            }
        }
        ItemStack held = inventory.getCursorItem();
        if (!held.isAir()) {
            inventory.setCursorItem(inventory.addItemStack(held, TransactionOption.ALL));
        }
    }

    private static void put(CompoundBinaryTag.Builder slots, String slot, ItemStack stack) {
        if (!stack.isAir()) {
            slots.put(slot, stack.toItemNBT());
        }
    }
}
