package vault;

import java.util.ArrayList;
import java.util.List;
import net.kyori.adventure.text.Component;
import net.minestom.server.entity.Player;
import net.minestom.server.event.inventory.InventoryPreClickEvent;
import net.minestom.server.inventory.Inventory;
import net.minestom.server.inventory.InventoryType;
import net.minestom.server.inventory.click.Click;
import net.minestom.server.item.ItemStack;
import net.minestom.server.item.Material;
import silomesh.Item;
import silomesh.SessionStorage;
import silomesh.StorageView;

/** The storage in a chest window. A click moves one item in or out, and a shift-click moves a stack. */
final class VaultWindow extends Inventory {
    private static final int PAGE_SIZE = 45;
    private static final int PREVIOUS = 45;
    private static final int STATUS = 49;
    private static final int NEXT = 53;

    private final Player player;
    private final SessionStorage storage;
    private final StorageView view;
    private final String search;
    /** A kind keeps its slot until the page is turned, so that a click takes what the player has seen. */
    private final List<Item> shown = new ArrayList<>();
    private int offset;

    VaultWindow(Player player, SessionStorage storage, StorageView view, String search) {
        super(InventoryType.CHEST_6_ROW, search.isEmpty() ? "Vault" : "Vault: " + search);
        this.player = player;
        this.storage = storage;
        this.view = view;
        this.search = search;
        draw();
    }

    /** The window's stacks are only pictures, so every click is cancelled, and the session moves the items. */
    void click(InventoryPreClickEvent event) {
        event.setCancelled(true);
        boolean isStack = event.getClick() instanceof Click.LeftShift;
        if (!(isStack || event.getClick() instanceof Click.Left) || event.getClickedItem().isAir()) {
            return;
        }
        int slot = event.getSlot();
        int amount = isStack ? event.getClickedItem().amount() : 1;
        if (event.getInventory() != this) {
            storage.insert(Stacks.itemOf(event.getClickedItem()), amount)
                    .thenAccept(moved -> {
                        if (moved < amount) {
                            player.sendMessage("The vault cannot hold that.");
                        }
                    })
                    .exceptionally(this::tell);
        } else if (slot < shown.size()) {
            storage.takeWithReason(shown.get(slot), amount)
                    .thenAccept(taken -> taken.shortfall().ifPresent(why -> player.sendMessage(why.message())))
                    .exceptionally(this::tell);
        } else if (slot == PREVIOUS || slot == NEXT) {
            offset += slot == NEXT ? PAGE_SIZE : -PAGE_SIZE;
            shown.clear();
            draw();
        }
    }

    void draw() {
        StorageView.Page page = view.page(search, offset, PAGE_SIZE);
        for (StorageView.Entry entry : page.entries()) {
            if (shown.size() < PAGE_SIZE && !shown.contains(entry.item())) {
                shown.add(entry.item());
            }
        }
        for (int slot = 0; slot < PAGE_SIZE; slot++) {
            setItemStack(slot, slot < shown.size() ? pictureOf(shown.get(slot)) : ItemStack.AIR);
        }
        setItemStack(PREVIOUS, offset > 0 ? button(Material.ARROW, "Previous page") : ItemStack.AIR);
        setItemStack(STATUS, button(Material.COMPASS, Messages.ofWindow(view.standing(), page.total())));
        setItemStack(NEXT, offset + PAGE_SIZE < page.total() ? button(Material.ARROW, "Next page") : ItemStack.AIR);
    }

    private ItemStack pictureOf(Item item) {
        ItemStack stack = Stacks.stackOf(item);
        return stack.withAmount((int) Math.min(view.quantity(item), stack.maxStackSize()));
    }

    private Void tell(Throwable failure) {
        player.sendMessage(Messages.ofFailedMove(failure));
        return null;
    }

    private static ItemStack button(Material material, String name) {
        return ItemStack.of(material).withCustomName(Component.text(name));
    }
}
