package silomesh;

import java.lang.System.Logger.Level;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.Objects;
import java.util.UUID;
import java.util.function.Predicate;
import silomesh.SaveStore.Save;

/**
 * Keeps track of which snapshot of a session is stored. It has no clock and no thread, and makes one attempt at a time.
 *
 * <p>A failed write may still take effect, but only one of those that replace the same revision can. A revision therefore
 * has a random prefix and a rising number, by which a read shows that one. Such a write may have been cut short while it
 * waited for a standby, and a failover would then lose it. It counts only once a further write has been acknowledged.
 */
final class StoredRevision {
    /** What a read can show after the store was restored. */
    enum Loss { NO_SAVE, EARLIER_SAVE }

    /** The place of one save. */
    interface Store {
        Scope scope();

        /** Returns null if there is no save. */
        Save read() throws Exception;

        /** As {@link SaveStore#write}. */
        boolean write(Save save, String replaces) throws Exception;
    }

    private final String prefix = UUID.randomUUID().toString().replace("-", "").substring(12);
    private final Store store;
    private long writes;
    /** The latest revision that the store has acknowledged, or to which a restore has taken it back. */
    private volatile String acknowledged;
    /** The revision that the next write replaces, which is a later one if a read has shown that. */
    private volatile String expected;
    private volatile byte[] loadedStamp;
    private volatile boolean hasSaved;
    private volatile boolean isReverted;

    StoredRevision(Store store) {
        this.store = store;
    }

    /** Whether a session has written this revision. Any other may be the claim of a login, whose first save is to follow. */
    static boolean isOfSession(String revision) {
        return revision != null && revision.matches("[0-9a-f]{36}");
    }

    void claimed(Save save) {
        acknowledged = save.revision();
        expected = save.revision();
        loadedStamp = save.stamp();
    }

    boolean hasSaved() {
        return hasSaved;
    }

    /**
     * Whether the last read found no save, one of this session, or the one that it loaded. No claim leaves any of these,
     * whereas a still older copy looks like the save of a later session.
     */
    boolean isReverted() {
        return isReverted;
    }

    /**
     * Returns whether the snapshot is stored. Otherwise the next attempt may succeed.
     *
     * @param readsFirst whether to look for another session's save although the store may reject the write
     * @param mayReplace whether the session goes on after such a restore
     * @throws Exception {@link Fenced}, or what the store throws
     */
    boolean attempt(byte[] state, byte[] stamp, boolean readsFirst, Predicate<Loss> mayReplace) throws Exception {
        if (readsFirst) {
            follow(read(), mayReplace);
        }
        if (write(state, stamp)) {
            return true;
        }
        String found = read();
        if (Objects.equals(found, expected)) {
            throw fenced();
        }
        follow(found, mayReplace);
        // This follows at once, because a login may claim a last save that is visible, and nothing could prove it then.
        return write(state, stamp);
    }

    private boolean write(byte[] state, byte[] stamp) throws Exception {
        String revision = prefix + HexFormat.of().toHexDigits(++writes);
        boolean isStored = store.write(new Save(state, stamp, revision), expected);
        if (isStored) {
            acknowledged = revision;
            expected = revision;
            hasSaved = true;
        }
        return isStored;
    }

    /** Lets the next write replace the revision that a read has found. */
    private void follow(String found, Predicate<Loss> mayReplace) throws Fenced {
        boolean hasLostNothing = Objects.equals(found, acknowledged) || numberOf(found) > numberOf(acknowledged);
        if (!hasLostNothing) {
            boolean isForeign = found != null && numberOf(found) == 0;
            if (!hasSaved || isForeign || !mayReplace.test(found == null ? Loss.NO_SAVE : Loss.EARLIER_SAVE)) {
                throw fenced();
            }
            Workers.LOG.log(Level.WARNING, "the store has lost the last save of {0}, which is written again", store.scope());
            acknowledged = found;
        }
        expected = found;
    }

    private String read() throws Exception {
        Save stored = store.read();
        isReverted = stored == null || numberOf(stored.revision()) > 0 || Arrays.equals(stored.stamp(), loadedStamp);
        return stored == null ? null : stored.revision();
    }

    /** Returns 0 for a revision that is not this session's. */
    private long numberOf(String any) {
        return any != null && any.startsWith(prefix) ? HexFormat.fromHexDigitsToLong(any, prefix.length(), any.length()) : 0;
    }

    private Fenced fenced() {
        return new Fenced("the save of " + store.scope() + " was claimed by another session, restored or deleted");
    }

    /** The save is no longer this session's. Unlike a failure of the store, that is final. */
    static final class Fenced extends Exception {
        private static final long serialVersionUID = 1L;

        Fenced(String message) {
            super(message);
        }
    }
}
