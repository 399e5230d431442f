package silomesh;

import java.util.Map;
import java.util.Objects;

/**
 * The limits of a storage, which insertions, trades and transfers respect. Each is null if there is no such limit.
 *
 * @param items the most items of all kinds together
 * @param kinds the most kinds
 * @param perKind the most items of one kind
 */
public record Capacity(Long items, Long kinds, Long perKind) {
    /** No limit at all. */
    public static final Capacity UNLIMITED = new Capacity(null, null, null);

    /** A limit on the items of all kinds together. */
    public static Capacity ofItems(long most) {
        return new Capacity(most, null, null);
    }

    /** This capacity with a limit on the number of kinds. */
    public Capacity withKinds(long most) {
        return new Capacity(items, most, perKind);
    }

    /** This capacity with a limit on the items of each kind. */
    public Capacity withPerKind(long most) {
        return new Capacity(items, kinds, most);
    }

    Map<String, Object> toJson() {
        return Json.fields("items", Objects.toString(items, null), "kinds", kinds, "perKind", Objects.toString(perKind, null));
    }

    static Capacity fromJson(Map<String, Object> json) {
        return new Capacity(limitOf(json, "items"), (Long) json.get("kinds"), limitOf(json, "perKind"));
    }

    private static Long limitOf(Map<String, Object> json, String name) {
        return json.containsKey(name) ? Json.quantity(json, name) : null;
    }
}
