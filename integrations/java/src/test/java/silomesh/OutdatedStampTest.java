package silomesh;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

/** A world that is rolled back. These cases need the ledger of every server, so no other test may stop one of this mesh. */
final class OutdatedStampTest extends NodeFixture {
    private static final Item GEM = Item.of("minecraft:gem");

    @Test
    void aChestGivesUpWhatItHasDepositedSinceAndTheGameHearsOfIt() throws Exception {
        List<Reconciliation> told = new ArrayList<>();
        Pocket copy = rolledBack("exact", 64, told);
        assertEquals(24, copy.count(GEM));
        assertEquals(List.of(new Reconciliation("a", Reconciliation.Outcome.RECONCILED, Map.of(), Map.of(GEM, -40L))), told);
    }

    @Test
    void aChestThatHoldsLessGetsNoDebt() throws Exception {
        List<Reconciliation> told = new ArrayList<>();
        Pocket copy = rolledBack("poor", 10, told);
        assertEquals(List.of(0L, Map.of()), List.of(copy.count(GEM), Stamp.parse(copy.stamp).account()));
        assertEquals(List.of(Map.of(GEM, -10L), Reconciliation.Outcome.OUTDATED),
                List.of(told.get(0).corrections(), told.get(1).outcome()));
    }

    /** Loads a copy with so many gems, after which the chest has deposited 40. */
    private Pocket rolledBack(String name, long gems, List<Reconciliation> told) throws Exception {
        Pocket chest = new Pocket(Map.of(GEM.text(), gems));
        InventorySession session = InventorySession.open(mesh, Scope.world(name), null, chest);
        await(session.ready());
        Pocket copy = chest.saved();
        chest.insert(GEM, 40);
        await(session.storage(name).insert(GEM, 40));
        await(autosave(mesh));
        await(InventorySession.builder(mesh, Scope.world(name)).onReconciled(told::add).open(copy.stamp, copy).ready());
        return copy;
    }
}
