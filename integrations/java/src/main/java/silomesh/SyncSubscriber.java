package silomesh;

import java.util.EnumSet;
import java.util.Set;

/** Receives events on the game's executor. */
@FunctionalInterface
public interface SyncSubscriber {
    /** Handles one event. What it throws is logged, and delivery continues. */
    void onEvent(SyncEvent event);

    /**
     * The types to receive. The default leaves out deposits and withdrawals, which cost the node time on each write.
     */
    default Set<SyncEventType> types() {
        return EnumSet.complementOf(EnumSet.of(SyncEventType.STORAGE_DEPOSIT, SyncEventType.STORAGE_WITHDRAW));
    }
}
