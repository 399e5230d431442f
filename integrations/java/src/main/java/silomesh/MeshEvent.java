package silomesh;

import java.nio.charset.StandardCharsets;
import java.util.Base64;
import java.util.Map;
import java.util.UUID;

/**
 * An event of any type, as the game API describes it.
 *
 * @param fields the event's JSON object, including {@code change}, {@code entity} or {@code withdrawal}
 */
public record MeshEvent(Map<String, Object> fields) {
    /** Identifies a repeated delivery. For a compensation it is the id to acknowledge. */
    public String eventId() {
        return (String) fields.get("eventId");
    }

    /** One of the types that {@link SiloMeshClient#listen} takes. */
    public String type() {
        return (String) fields.get("type");
    }

    /** The id of the entity concerned, such as that of a storage. */
    public String entityId() {
        return (String) fields.get("entityId");
    }

    /** The bytes that were published. */
    public byte[] payload() {
        return Base64.getDecoder().decode((String) fields.get("payload"));
    }

    /** The item of a deposit, a withdrawal or a compensation, and null for other events. */
    public Item item() {
        return moved() == null ? null : Item.fromJson(moved().get("item"));
    }

    /** The amount of a deposit, a withdrawal or a compensation, and 0 for other events. */
    public long amount() {
        return moved() == null ? 0 : Json.quantity(moved(), "amount");
    }

    private Map<String, Object> moved() {
        return Json.object(fields.getOrDefault("change", fields.get("withdrawal")));
    }

    SyncEvent toSyncEvent(String clusterId) {
        long clock = 0;
        for (Object number : Json.object(fields.get("vectorClock")).values()) {
            clock += ((Number) number).longValue();
        }
        return new SyncEvent(
                uuidOf(eventId()),
                SyncEventType.of(type()),
                uuidOf(entityId()),
                (String) fields.get("entityType"),
                new ServerIdentity((String) fields.get("origin"), clusterId, "", 0),
                ((Number) fields.get("timestampMs")).longValue(),
                clock,
                payload());
    }

    private static UUID uuidOf(String id) {
        boolean isUuid = id.matches("\\p{XDigit}{8}(-\\p{XDigit}{4}){3}-\\p{XDigit}{12}");
        return isUuid ? UUID.fromString(id) : UUID.nameUUIDFromBytes(id.getBytes(StandardCharsets.UTF_8));
    }
}
