package silomesh;

import java.util.List;

/**
 * The calls that a closing client had to give up, each as the JSON of its operation. Moves of an
 * {@link InventorySession} need no attention, since the next login settles them.
 *
 * @param unknown calls that may have taken effect; their futures fail with {@code OUTCOME_UNKNOWN}
 * @param unsent calls that have not; their futures fail with {@code NOT_CONNECTED}
 */
public record CloseReport(List<String> unknown, List<String> unsent) {}
