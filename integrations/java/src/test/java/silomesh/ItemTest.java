package silomesh;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;

import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;

final class ItemTest extends NodeFixture {
    @Test
    void anItemEqualsWhatTheNodeMakesOfIt() throws Exception {
        List<Item> items = List.of(
                Item.of("diamond"),
                Item.of("minecraft:stone[]"),
                Item.of("Ore_Iron"),
                Item.of("mod:stone"),
                Item.of("sword[minecraft:damage=5, enchantments={z:1,'minecraft:sharpness':5s},!lore]"),
                Item.of("sword{a:1b,b:2b,c:7L,d:0.1f,e:2.0,f:2.5d,g:3f,h:-0.0,i:1e3,j:9007199254740993,k:1e30f}"),
                Item.of("sword{a:[B;1b,-2b],b:[I;],c:[L;5L],d:[{},[],word,TRUE],\"$e\":'it\\'s \"石\"\\n'}"),
                Item.of("sword{n:1}"),
                Item.of("sword{n:1.0}"),
                Item.of("sword{n:\"1\"}"),
                Item.of("axe", Map.of("minecraft:damage", 2.0, "b", Map.of("$long", 5), "c", Map.of("$float", 0.1))),
                Item.ofBytes("box", new byte[] {1}),
                Item.ofBytes("box", new byte[2_000]));
        for (Item item : items) {
            Item described = Item.fromJson(await(mesh.call("describe", Map.of("item", item))).get("item"));
            assertEquals(described.kind(), item.kind());
            assertEquals(1, new HashSet<>(List.of(described, item)).size());
        }
        assertEquals(items.size(), new HashSet<>(items).size());
    }

    @Test
    void anItemFromATextHasTheIdAsGiven() throws Exception {
        List<String> texts = List.of("minecraft:diamond", "diamond", "sword[damage=5]", "mod:axe{n:1}", " sword {n:0x10}");
        assertEquals(List.of("minecraft:diamond", "diamond", "sword", "mod:axe", "sword"),
                texts.stream().map(text -> Item.of(text).id()).toList());
        assertNull(Item.of("game:\"iron ore\"").id(), "only the node reads a quoted id");

        Item large = Item.fromJson(await(mesh.call("describe", Map.of("item", Item.ofBytes("box", new byte[2_000])))).get("item"));
        Item byKey = Item.of(large.key());
        assertEquals(List.of(false, "minecraft:box"), List.of(byKey.isComplete(), byKey.id()), "the hash of a key is no part of the id");
    }

    @Test
    void listingsCorrectionsAndDebtsHaveIds() throws Exception {
        Item ruby = Item.of("minecraft:ruby");
        Scope scope = Scope.player("bob");
        Pocket pocket = new Pocket(Map.of());
        await(mesh.storage("ids").deposit(ruby, 5));
        assertEquals("minecraft:ruby", await(mesh.storage("ids").list(null, 1, null)).entries().get(0).item().id());

        InventorySession session = InventorySession.open(mesh, scope, null, pocket);
        await(session.ready());
        Pocket loaded = pocket.saved();
        CompletableFuture<Long> taken = session.storage("ids").take(ruby, 5);
        pocket.size = 0;
        await(taken);
        assertEquals(List.of("minecraft:ruby"), session.debts().keySet().stream().map(Item::id).toList());

        CompletableFuture<Reconciliation> told = new CompletableFuture<>();
        InventorySession.builder(mesh, scope).onReconciled(told::complete).open(loaded.stamp, loaded);
        assertEquals(List.of("minecraft:ruby"), await(told).undone().keySet().stream().map(Item::id).toList());
    }

    @Test
    void bothEncodingsOfAnAccentAreOneItem() {
        assertEquals(Item.of("game:\"\u00e9p\u00e9e\"", Map.of()), Item.of("game:\"e\u0301pe\u0301e\"", Map.of()));
    }

    @Test
    void theNodeReadsAnUnusualTextBeforeTheInventorySeesIt() throws Exception {
        Item stack = Item.of("{id:\"minecraft:sword\",count:1,components:{damage:0x10}}");
        assertFalse(stack.isComplete());
        assertNull(stack.id());
        InventorySession session = InventorySession.open(mesh, Scope.player("ann"), null, new Pocket(Map.of(stack.text(), 1L)));
        await(session.ready());
        assertEquals(1, await(session.storage("vault").insert(stack, 1)));
        assertEquals(List.of("sword", Map.of("damage", 16L)), List.of(stack.shortId(), stack.components()));
        assertEquals("minecraft:sword", stack.id());
    }
}
