package silomesh;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;
import silomesh.Shortfall.Reason;

final class StampTest extends NodeFixture {
    private static final List<Item> BOXES =
            List.of(Item.ofBytes("box", new byte[30_000]), Item.ofBytes("box", new byte[30_001]));

    /** Promises space, and has none. */
    private static class Full implements Inventory {
        byte[] stamp;

        @Override
        public long count(Item item) {
            return 0;
        }

        @Override
        public long extract(Item item, long most) {
            return 0;
        }

        @Override
        public long insert(Item item, long most) {
            return 0;
        }

        @Override
        public void keep(String text) {
            stamp = text.getBytes(StandardCharsets.UTF_8);
        }

        @Override
        public CompletableFuture<?> save() {
            return CompletableFuture.completedFuture(null);
        }
    }

    private static final class FullOfBytes extends Full implements BinaryInventory {
        @Override
        public void keep(String text) {
            BinaryInventory.super.keep(text);
        }

        @Override
        public void keep(byte[] bytes) {
            stamp = bytes;
        }
    }

    @Test
    void debtsDoNotOutgrowAString() throws Exception {
        Full full = new Full();
        assertEquals(List.of(Reason.STORAGE_LACKS, Reason.INVENTORY_FULL), takeBoxes("ann", full));
        assertTrue(full.stamp.length <= 65_535);
        assertEquals(1, await(mesh.storage("ann").quantity(BOXES.get(1))));
    }

    @Test
    void bytesHoldAnyDebts() throws Exception {
        FullOfBytes full = new FullOfBytes();
        takeBoxes("bob", full);
        InventorySession next = InventorySession.builder(mesh, Scope.player("bob")).open(full.stamp, full);
        await(next.ready());
        assertEquals(Map.of(BOXES.get(0), 1L, BOXES.get(1), 1L), next.debts());
    }

    @Test
    void anOutdatedStampIsRefusedOrReported() throws Exception {
        CompletableFuture<Reconciliation> report = new CompletableFuture<>();
        SessionBuilder builder = InventorySession.builder(mesh, Scope.player("eve")).onReconciled(report::complete);
        Pocket pocket = new Pocket(Map.of());
        try (InventorySession first = builder.open(null, pocket)) {
            await(first.ready());
        }
        String old = pocket.stamp;
        await(builder.open(old, pocket).ready());
        await(builder.open(old, pocket).ready());
        assertEquals(Reconciliation.Outcome.OUTDATED, await(report).outcome());
        CompletableFuture<?> refused = builder.refuseOutdated().open(old, pocket).ready();
        assertEquals("SAVE_UNVERIFIABLE", codeOf(refused));
        String advice = refused.handle((done, failure) -> failure.getMessage()).join();
        assertTrue(advice.contains("open it with the builder's accept()"), advice);
    }

    private List<Reason> takeBoxes(String id, Inventory inventory) throws Exception {
        List<Reason> reasons = new ArrayList<>();
        try (InventorySession session = InventorySession.open(mesh, Scope.player(id), null, inventory)) {
            await(session.ready());
            for (Item box : BOXES) {
                await(mesh.storage(id).deposit(box, 1));
                reasons.add(await(session.storage(id).takeWithReason(box, 2)).shortfall().orElseThrow().reason());
            }
        }
        return reasons;
    }
}
