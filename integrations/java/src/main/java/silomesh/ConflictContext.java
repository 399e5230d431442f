package silomesh;

import java.util.UUID;

/**
 * What a {@link ConflictResolver} is deciding about.
 *
 * @param entityType such as "anchor" or "transfer"
 * @param entityId the id that both values have
 */
public record ConflictContext(String entityType, UUID entityId) {}
