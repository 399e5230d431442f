package silomesh;

import java.time.Duration;

/**
 * A save that was not stored. Everything since the last stored one is at risk.
 *
 * @param error the cause
 * @param failures how many reports in a row this makes, beginning at 1
 * @param unsaved the age of the oldest move that a {@link SaveStore} lacks, or zero
 * @param isLast whether the session has ended, so that no later save makes up for this one
 */
public record SaveFailure(Throwable error, int failures, Duration unsaved, boolean isLast) {}
