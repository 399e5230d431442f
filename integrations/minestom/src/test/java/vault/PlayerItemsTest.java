package vault;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.ByteArrayInputStream;
import java.util.List;
import java.util.Map;
import net.kyori.adventure.nbt.BinaryTagIO;
import net.minestom.server.MinecraftServer;
import net.minestom.server.inventory.PlayerInventory;
import net.minestom.server.item.ItemStack;
import net.minestom.server.item.Material;
import net.minestom.server.utils.inventory.PlayerInventoryUtils;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import silomesh.Item;

final class PlayerItemsTest {
    private final PlayerInventory inventory = new PlayerInventory();
    private final PlayerItems items = new PlayerItems(inventory, List.of(), () -> {});

    @BeforeAll
    static void loadRegistries() {
        MinecraftServer.init();
    }

    @Test
    void everyStackComesBackFromItsItemAndFromASave() {
        for (ItemStack stack : PlayServer.starterKit()) {
            Item item = Stacks.itemOf(stack);
            assertEquals(stack.withAmount(1), Stacks.stackOf(item));
            items.insert(item, 3);
            items.apply(items.snapshot());
            assertEquals(3, items.count(item));
        }
    }

    @Test
    void aSaveHasTheStackOnTheCursor() {
        inventory.setCursorItem(ItemStack.of(Material.COAL, 5));
        items.apply(items.snapshot());
        assertEquals(5, items.count(Item.of("minecraft:coal")));
        assertEquals(ItemStack.AIR, inventory.getCursorItem());
    }

    @Test
    void waitingStacksAreSavedWhereTheReleasedVaultReadsThemWhileThereIsRoom() throws Exception {
        items.insert(Item.of("minecraft:ender_pearl"), Long.MAX_VALUE);
        for (int stacks = 1; stacks <= 5; stacks++) {
            inventory.setCursorItem(ItemStack.of(Material.COAL, 64));
            items.putAway();
            byte[] state = items.snapshot();
            List<String> refused = BinaryTagIO.unlimitedReader().read(new ByteArrayInputStream(state)).keySet().stream()
                    .filter(name -> !name.equals("cursor") && Integer.parseInt(name) >= PlayerInventory.INVENTORY_SIZE)
                    .toList();
            assertEquals(stacks <= 4 ? List.of() : List.of("47"), refused);
            items.apply(state);
            assertEquals(64 * stacks, items.count(Item.of("minecraft:coal")));
        }
    }

    @Test
    void aCorrectionReachesTheCursorButNotTheCraftingResult() {
        inventory.setCursorItem(ItemStack.of(Material.COAL, 5));
        inventory.setItemStack(PlayerInventoryUtils.CRAFT_RESULT, ItemStack.of(Material.COAL, 9));
        assertEquals(Map.of(Item.of("minecraft:coal", Map.of()), 5L), items.itemCounts());
        assertEquals(5, items.extract(Item.of("minecraft:coal"), 14));
    }

    @Test
    void onlyWhatFitsIsInserted() {
        assertEquals(36 * 16, items.insert(Item.of("minecraft:ender_pearl"), Long.MAX_VALUE));
        assertEquals(0, items.insert(Item.of("minecraft:coal"), 1));
    }

    @Test
    void anUnknownItemNeitherFitsNorCounts() {
        for (Item item : List.of(Item.of("mod:gear"), Item.of("minecraft:coal", Map.of("mod:heat", 1)))) {
            assertEquals(List.of(0L, 0L), List.of(items.insert(item, 1), items.count(item)));
        }
    }
}
