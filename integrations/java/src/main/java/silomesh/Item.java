package silomesh;

import java.util.Base64;
import java.util.Collections;
import java.util.Map;
import java.util.Objects;

/**
 * A kind of item. Keep the instances that a machine uses on every tick, since each is encoded only once.
 *
 * <p>The node decides which spellings mean the same kind. Two items that it has returned are equal exactly if they are
 * of one kind, whereas an item that the game has made equals only one that was made in the same way.
 */
public final class Item {
    private final Map<String, Object> fields;
    private final String json;
    private final String text;

    private Item(Map<String, Object> fields, String json, String text) {
        this.text = text;
        this.fields = fields;
        this.json = json;
    }

    /** An item by its id, its key, or its text as in Minecraft's {@code /give}: {@code diamond_sword[damage=5]}. */
    public static Item of(String text) {
        return new Item(Map.of(), Json.write(Objects.requireNonNull(text)), text);
    }

    /**
     * An item with data, made of maps, lists, strings, booleans and numbers. Whole numbers are ints and others are
     * doubles; a number of another type is written like {@code Map.of("$float", 0.5)}.
     */
    public static Item of(String id, Map<String, ?> components) {
        return fromJson(Json.parse(Json.write(Map.of("id", id, "components", components))));
    }

    /** An item whose data only the game understands. Items are of one kind if their ids and bytes are equal. */
    public static Item ofBytes(String id, byte[] bytes) {
        return fromJson(Json.fields("id", id, "bytes", Base64.getEncoder().encodeToString(bytes)));
    }

    static Item fromJson(Object json) {
        return json instanceof String text ? of(text) : new Item(Json.object(json), Json.write(json), null);
    }

    /** The text that the item was made from, or else its key. It is null for one that the game has made from parts. */
    public String text() {
        return text == null ? key() : text;
    }

    /** The canonical key, or null unless the node has returned this item. */
    public String key() {
        return (String) fields.get("key");
    }

    /** The id, or null if the item was made from a text. */
    public String id() {
        return (String) fields.get("id");
    }

    /**
     * The id as a game without namespaces writes it. The node gives {@code Ore_Iron} its default namespace, which this
     * leaves out again. For an item that the game has made, it is the id as given.
     */
    public String shortId() {
        if (text != null) {
            return text.split("[\\[{]", 2)[0];
        }
        return (String) fields.getOrDefault("shortId", id());
    }

    /** The item's data, which is empty if it has none or was made from a text. */
    public Map<String, Object> components() {
        return Collections.unmodifiableMap(Json.object(fields.getOrDefault("components", Map.of())));
    }

    /** The opaque bytes, or null if the item has none. */
    public byte[] bytes() {
        return fields.get("bytes") instanceof String base64 ? Base64.getDecoder().decode(base64) : null;
    }

    String json() {
        return json;
    }

    @Override
    public boolean equals(Object other) {
        return other instanceof Item item && toString().equals(item.toString());
    }

    @Override
    public int hashCode() {
        return toString().hashCode();
    }

    @Override
    public String toString() {
        return key() == null ? json : key();
    }
}
