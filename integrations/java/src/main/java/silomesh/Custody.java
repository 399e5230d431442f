package silomesh;

import java.util.IdentityHashMap;
import java.util.Map;

/** Keeps one inventory from being part of two saves, each of which would store its items. Any thread may call it. */
final class Custody {
    /** The latest session of each inventory, until that session ends. */
    private final Map<ItemContainer, InventorySession> sessions = new IdentityHashMap<>();

    synchronized void claim(ItemContainer inventory, InventorySession session) {
        InventorySession other = sessions.get(inventory);
        if (other != null && !other.scope().normalized().equals(session.scope().normalized())) {
            throw SiloMeshException.refused("INVALID_ARGUMENT", session.scope() + " and " + other.scope()
                    + " have the same inventory object, which would double any item that it holds; make one for each");
        }
        sessions.put(inventory, session);
    }

    /** Returns false if a later session of the same save has the inventory by now. */
    synchronized boolean release(ItemContainer inventory, InventorySession session) {
        return sessions.remove(inventory, session);
    }
}
