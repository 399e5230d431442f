package silomesh;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;

import java.util.HashSet;
import java.util.List;
import java.util.Map;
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
    void bothEncodingsOfAnAccentAreOneItem() {
        assertEquals(Item.of("game:\"\u00e9p\u00e9e\"", Map.of()), Item.of("game:\"e\u0301pe\u0301e\"", Map.of()));
    }

    @Test
    void theNodeReadsAnUnusualTextBeforeTheInventorySeesIt() throws Exception {
        Item stack = Item.of("{id:\"minecraft:sword\",count:1,components:{damage:0x10}}");
        assertFalse(stack.isComplete());
        InventorySession session = InventorySession.open(mesh, Scope.player("ann"), null, new Pocket(Map.of(stack.text(), 1L)));
        await(session.ready());
        assertEquals(1, await(session.storage("vault").insert(stack, 1)));
        assertEquals(List.of("sword", Map.of("damage", 16L)), List.of(stack.shortId(), stack.components()));
    }
}
