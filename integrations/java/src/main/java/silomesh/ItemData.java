package silomesh;

import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.regex.Pattern;

/** Brings the data of an item, in the JSON of the game API, into one spelling, so that two items can be compared. */
final class ItemData {
    private static final Pattern NAMESPACE = Pattern.compile("^(!?)minecraft:(?=.)");

    private ItemData() {}

    /** Sorts the names, and drops the optional namespace of Minecraft's own components. */
    static Map<String, Object> canonical(Map<String, Object> components) {
        Map<String, Object> sorted = new TreeMap<>();
        components.forEach((name, value) -> sorted.put(withoutNamespace(name), canonicalValue(value)));
        return sorted;
    }

    static String withoutNamespace(String name) {
        return NAMESPACE.matcher(name).replaceFirst("$1");
    }

    private static Object canonicalValue(Object value) {
        if (value instanceof List<?> list) {
            return list.stream().map(ItemData::canonicalValue).toList();
        }
        if (!(value instanceof Map<?, ?>)) {
            return value instanceof Double number ? plain(number) : value;
        }
        TreeMap<String, Object> fields = new TreeMap<>(Json.object(value));
        fields.replaceAll((name, each) -> canonicalValue(each));
        try {
            return fields.size() == 1 ? typed(fields.firstKey(), fields.firstEntry().getValue(), fields) : fields;
        } catch (NumberFormatException | ClassCastException invalid) {
            // The node refuses such an item, and says why.
            return fields;
        }
    }

    private static Object typed(String tag, Object value, Object otherwise) {
        return switch (tag) {
            case "$byte" -> whole(value) == 0 || whole(value) == 1 ? whole(value) == 1 : Map.of(tag, whole(value));
            case "$short" -> Map.of(tag, whole(value));
            case "$long" -> Map.of(tag, Long.toString(whole(value)));
            case "$integer" -> Math.abs((double) whole(value)) < 0x1p53 ? whole(value) : otherwise;
            case "$float" -> value instanceof Number number && Float.isFinite(number.floatValue())
                    ? Map.of(tag, plain(number.floatValue()))
                    : otherwise;
            case "$double" -> value instanceof Double number && number != Math.rint(number) ? value : otherwise;
            case "$byteArray", "$intArray" -> Map.of(tag, ((List<?>) value).stream().map(ItemData::whole).toList());
            case "$longArray" -> Map.of(tag, ((List<?>) value).stream().map(String::valueOf).toList());
            default -> otherwise;
        };
    }

    private static long whole(Object value) {
        return Long.parseLong(String.valueOf(value));
    }

    /** The node's JSON does not tell 2.0 from 2. */
    private static Object plain(double number) {
        if (number == Math.rint(number) && Math.abs(number) < 0x1p63) {
            return (long) number;
        }
        return number;
    }
}
