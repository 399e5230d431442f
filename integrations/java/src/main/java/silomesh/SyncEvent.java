package silomesh;

import java.util.UUID;

/**
 * An event of the cluster.
 *
 * @param eventId identifies a repeated delivery
 * @param type what happened
 * @param entityId the id of the entity; for an id that is no UUID, {@link UUID#nameUUIDFromBytes} of its UTF-8
 * @param entityType such as "anchor", "transfer" or "storage"
 * @param origin the server where it happened
 * @param timestamp wall time at the origin, in milliseconds since the Unix epoch
 * @param vectorClock the sum of the event's vector clock, which orders the published events of one origin
 * @param payload bytes whose meaning depends on the type
 */
public record SyncEvent(
        UUID eventId,
        SyncEventType type,
        UUID entityId,
        String entityType,
        ServerIdentity origin,
        long timestamp,
        long vectorClock,
        byte[] payload) {

    /** Returns an event to publish. The node fills in the other fields. */
    public static SyncEvent draft(SyncEventType type, UUID entityId, String entityType, byte[] payload) {
        return new SyncEvent(null, type, entityId, entityType, null, 0, 0, payload);
    }
}
