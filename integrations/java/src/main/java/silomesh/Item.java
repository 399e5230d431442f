package silomesh;

import java.text.Normalizer;
import java.util.Base64;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Objects;

/**
 * A kind of item. Keep the instances that a machine uses on every tick, since each is encoded only once.
 *
 * <p>Items of one kind are equal, whether they come from a text, from parts or from the node. The exception is a text
 * that only the node can read, such as a saved stack or the hashed key of a large item. It equals only the same text, and
 * a session has the node fill in its parts before the inventory sees it.
 */
public final class Item {
    /** The component that holds opaque bytes. */
    static final String BYTES = "silo:bytes";
    /** Longer data may be missing from an equal item that has only a hashed key, so the hash code leaves it out. */
    private static final int LONGEST_HASHED = 256;

    private final String json;
    private final String text;
    /** For a text, null until they are needed, and empty until the node has described one that only it can read. */
    private volatile Map<String, Object> fields;
    private volatile Identity identity;

    private record Identity(String kind, int hash) {}

    private Item(Map<String, Object> fields, String json, String text) {
        this.text = text;
        this.fields = fields;
        this.json = json;
    }

    /** An item by its id, its key, or its text as in Minecraft's {@code /give}: {@code diamond_sword[damage=5]}. */
    public static Item of(String text) {
        return new Item(null, Json.write(Objects.requireNonNull(text)), text);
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
        return text == null ? (String) fields.get("key") : null;
    }

    /**
     * The id, without the item's data. The node adds the default namespace, whereas an item that the game has made has the
     * id as given, so compare items with {@link #equals} or by their {@link #kind}. It is null only for the text of a saved
     * stack or of a quoted id, until a session has had the node read that.
     */
    public String id() {
        if (!isUnread()) {
            return (String) fields.get("id");
        }
        String start = shortId();
        return start.isBlank() || start.contains("\"") || start.contains("'") ? null : start;
    }

    /**
     * The id as a game without namespaces writes it. The node gives {@code Ore_Iron} its default namespace, which this
     * leaves out again. For an item that the game has made, it is the id as given.
     */
    public String shortId() {
        if (isUnread()) {
            return text.split("[\\[{]|#\\p{XDigit}+$", 2)[0].strip();
        }
        return (String) fields().getOrDefault("shortId", fields().get("id"));
    }

    /** The item's data, which is empty if it has none. */
    public Map<String, Object> components() {
        return Collections.unmodifiableMap(Json.object(fields().getOrDefault("components", Map.of())));
    }

    /** The opaque bytes, or null if the item has none. */
    public byte[] bytes() {
        return fields().get("bytes") instanceof String base64 ? Base64.getDecoder().decode(base64) : null;
    }

    /** A string that equal items share: the id without the default namespace, and then any data as sorted JSON. */
    public String kind() {
        return identity().kind();
    }

    /**
     * False if the components and the bytes are unknown: for a large item whose data has not reached this server, and for
     * a text that only the node can read. A session passes only complete items to its inventory.
     */
    public boolean isComplete() {
        return !isUnread() && !fields.containsKey("incomplete");
    }

    String json() {
        return json;
    }

    /** Fills in the parts. The item may already be in a map, so it keeps its hash code and stays equal to its like. */
    void describe(Map<String, Object> described) {
        int hash = hashCode();
        Map<String, Object> parts = new LinkedHashMap<>(described);
        parts.put("key", key());
        fields = parts;
        if (text == null) {
            identity = new Identity(identify().kind(), hash);
        }
    }

    private boolean isUnread() {
        return fields().isEmpty();
    }

    private Map<String, Object> fields() {
        if (fields == null) {
            synchronized (this) {
                fields = Objects.requireNonNullElseGet(fields, () -> ItemText.read(text));
            }
        }
        return fields;
    }

    private Identity identity() {
        if (identity == null) {
            identity = isUnread() ? new Identity(text, text.hashCode()) : identify();
        }
        return identity;
    }

    private Identity identify() {
        // The node knows the default namespace of its mesh, and has left it out already.
        String given = key() == null ? ItemData.withoutNamespace(shortId()) : shortId();
        // The node takes both encodings of an accented letter for one item.
        String id = Normalizer.normalize(given, Normalizer.Form.NFC);
        if (fields.containsKey("incomplete")) {
            return new Identity(key(), id.hashCode());
        }
        Map<String, Object> parts = ItemData.canonical(components());
        parts.putAll(Json.fields(BYTES, fields.get("bytes")));
        String data = parts.isEmpty() ? "" : Json.write(parts);
        return new Identity(id + data, id.hashCode() + (data.length() > LONGEST_HASHED ? 0 : data.hashCode()));
    }

    @Override
    public boolean equals(Object other) {
        return other instanceof Item item
                && (key() != null && item.key() != null ? key().equals(item.key()) : kind().equals(item.kind()));
    }

    @Override
    public int hashCode() {
        return identity().hash();
    }

    @Override
    public String toString() {
        return key() == null ? json : key();
    }
}
