package silomesh;

import java.net.ConnectException;
import java.net.UnknownHostException;
import java.nio.channels.UnresolvedAddressException;
import java.nio.channels.UnsupportedAddressTypeException;
import java.sql.SQLException;
import java.util.Optional;
import java.util.concurrent.TimeUnit;

/** Tells the saves that fail because of the game's state from those that meet an outage, and times the former. */
final class RefusedState {
    /** How long the game has for a repair. */
    private static final long REPAIR_NANOS = TimeUnit.SECONDS.toNanos(10);
    /**
     * The SQLSTATEs of a data exception, a violated constraint and an exceeded limit. PostgreSQL also refuses everybody's
     * writes with the general 54000, when it guards against the wraparound of its transaction ids.
     */
    private static final String CONTENT_STATES = "(22|23|54(?!000)).*";
    /** MariaDB's and MySQL's code for a statement beyond {@code max_allowed_packet}, which their drivers may also notice first. */
    private static final int PACKET_TOO_LARGE = 1_153;
    private static final int MOST_CAUSES = 8;

    /** The latest refusal, or null if a save has been stored or has failed for another reason since. */
    private Throwable cause;
    private long sinceNanos;

    void snapshotFailed(Throwable failure) {
        if (cause == null) {
            sinceNanos = System.nanoTime();
        }
        cause = failure;
    }

    void writeFailed(Throwable failure) {
        if (isOfContent(failure)) {
            snapshotFailed(failure);
        } else {
            cause = null;
        }
    }

    void stored() {
        cause = null;
    }

    /** The reason to end the session, once the time for a repair is up. */
    Optional<SiloMeshException> overdue(Scope scope) {
        if (cause == null || System.nanoTime() - sinceNanos < REPAIR_NANOS) {
            return Optional.empty();
        }
        SiloMeshException reason = SiloMeshException.refused("SAVE_STATE_REFUSED", "the state of " + scope
                + " has been unsaveable for ten seconds, so the next login gets its last good save: " + cause);
        reason.initCause(cause);
        return Optional.of(reason);
    }

    /** A store of the game's own refuses a state with an {@link IllegalArgumentException}. */
    static boolean isOfContent(Throwable failure) {
        Throwable each = failure;
        for (int depth = 0; each != null && depth < MOST_CAUSES; depth++, each = each.getCause()) {
            if (isOfNetwork(each)) {
                return false;
            }
            if (each instanceof IllegalArgumentException || each instanceof SQLException sql && refusesContent(sql)) {
                return true;
            }
        }
        return false;
    }

    /** The JDK reports a name that does not resolve with an {@link IllegalArgumentException}, often as the cause of another. */
    private static boolean isOfNetwork(Throwable failure) {
        return failure instanceof UnresolvedAddressException
                || failure instanceof UnsupportedAddressTypeException
                || failure instanceof UnknownHostException
                || failure instanceof ConnectException;
    }

    private static boolean refusesContent(SQLException failure) {
        return String.valueOf(failure.getSQLState()).matches(CONTENT_STATES)
                || failure.getErrorCode() == PACKET_TOO_LARGE
                || String.valueOf(failure.getMessage()).contains("max_allowed_packet");
    }
}
