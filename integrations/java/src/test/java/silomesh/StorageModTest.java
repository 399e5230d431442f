package silomesh;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static silomesh.Purse.GEM;

import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;
import silomesh.ContainerTransfer.Direction;
import silomesh.ContainerTransfer.Filter;

/** What a storage mod needs: its existing tables, filtered hoppers and capacities. */
final class StorageModTest extends NodeFixture {
    private static final class Table<T extends Entity> implements SyncAwareRegistry.Table<T> {
        final Map<UUID, T> rows = new HashMap<>();
        final List<String> heard = new ArrayList<>();
        boolean isBusy;

        Table(List<T> existing) {
            existing.forEach(row -> rows.put(row.id(), row));
        }

        @Override
        public void register(T entity) {
            assertFalse(isBusy, "the table fails on purpose");
            rows.put(entity.id(), entity);
            heard.add("+" + entity.id());
        }

        @Override
        public void unregister(UUID id) {
            assertFalse(isBusy, "the table fails on purpose");
            rows.remove(id);
            heard.add("-" + id);
        }

        @Override
        public Collection<UUID> ids() {
            return rows.keySet();
        }
    }

    private final String world = UUID.randomUUID().toString();
    private final List<KeptRow> kept = new ArrayList<>();

    @Test
    void tablesAreAdoptedOnce() throws Exception {
        List<Anchor> file = new ArrayList<>();
        for (int x = 0; x < 300; x++) {
            file.add(anchorAt(world, x));
        }
        Anchor first = file.get(0);
        Table<Anchor> anchors = new Table<>(file);
        Table<ContainerTransfer> hoppers = new Table<>(List.of(hopperOf(first)));
        try (var ofAnchors = new SyncAwareAnchorRegistry(anchors, mesh, adopting(anchors));
                var ofHoppers = new SyncAwareTransferRegistry(hoppers, mesh, adopting(hoppers))) {
            await(CompletableFuture.allOf(ofAnchors.ready(), ofHoppers.ready()));
            assertEquals(300, anchors.rows.values().stream().filter(row -> row.version() > 0).count());
            assertEquals("CONFLICT", codeOf(ofAnchors.unregister(first.id())));
            await(ofAnchors.unregisterWithTransfers(first.id()));
            until(hoppers.rows::isEmpty);
        }
        Table<Anchor> old = new Table<>(file);
        try (var registry = new SyncAwareAnchorRegistry(old, mesh, adopting(old))) {
            await(registry.ready());
            assertEquals(anchors.rows, old.rows, "an old file brings no deleted anchor back");
        }
        assertEquals(List.of(), kept);
    }

    @Test
    void clashingRowsAndOtherWorldsAreLeftAlone() throws Exception {
        Anchor theirs = await(mesh.anchors().create(anchorAt(world + "-theirs", 0)));
        Anchor shared = await(mesh.anchors().create(anchorAt(world, 2)));
        Anchor namesake = Anchor.of(theirs.id(), "mine", anchorAt(world, 1).position());
        Anchor changed = Anchor.of(shared.id(), "mine", shared.position());
        Anchor elsewhere = anchorAt(world + "-other", 0);
        Table<Anchor> table = new Table<>(List.of(namesake, changed, elsewhere));
        try (var registry = new SyncAwareAnchorRegistry(table, mesh, adopting(table))) {
            await(registry.ready());
            assertEquals(List.of(), table.heard);
            assertEquals(List.of("CONFLICT", "CONFLICT"), kept.stream().map(row -> row.error().code()).toList());
            command("forget");
            await(registry.unregister(namesake.id()));
            await(registry.register(changed, (local, remote, context) -> remote));
            assertEquals(Set.of(elsewhere, shared), Set.copyOf(table.rows.values()));
            assertEquals(Optional.of(theirs), await(mesh.anchors().get(theirs.id())));
            assertEquals(Optional.empty(), await(mesh.anchors().get(elsewhere.id())));
        }
    }

    @Test
    void onlyDeletedRowsGoAndARestartOfTheNodeRepeatsNothing() throws Exception {
        Anchor deleted = await(mesh.anchors().create(anchorAt(world, 0)));
        await(mesh.anchors().create(anchorAt(world, 1)));
        await(mesh.containerTransfers().create(hopperOf(deleted)));
        await(mesh.anchors().deleteWithTransfers(deleted.id()));
        Anchor unknown = anchorAt(world, 2);
        Table<Anchor> table = new Table<>(List.of(deleted, unknown));
        try (var registry = new SyncAwareAnchorRegistry(table, mesh, new RegistryOptions<Anchor>().onKept(kept::add))) {
            await(registry.ready());
            assertEquals(List.of("-" + deleted.id()), table.heard.stream().filter(each -> each.startsWith("-")).toList());
            table.heard.clear();
            command("forget");
            Anchor later = await(registry.register(anchorAt(world, 3)));
            assertEquals(List.of("+" + later.id()), table.heard);
            assertEquals(List.of(new KeptRow(unknown.id(), KeptRow.Reason.UNKNOWN, null)), kept);
        }
        try (var registry = new SyncAwareAnchorRegistry(table, mesh, new RegistryOptions<Anchor>().discardUnknown())) {
            await(registry.ready());
            assertFalse(table.rows.containsKey(unknown.id()));
        }
        try (var registry = new SyncAwareAnchorRegistry(table, mesh, new RegistryOptions<Anchor>().adopt("", List::of))) {
            assertEquals("INVALID_ARGUMENT", codeOf(registry.ready()));
        }
    }

    @Test
    void anInputExtractsOnlyWhatItsFilterItsLevelAndTheCapacityAdmit() throws Exception {
        Anchor anchor = await(mesh.anchors().create(anchorAt(world, 0)));
        UUID input = await(mesh.containerTransfers().create(new ContainerTransfer(UUID.randomUUID(), anchor.id(),
                anchor.position(), Direction.INPUT, Filter.WHITELIST, List.of("coal"), 1_000, true, 8L, null, Map.of(), 0))).id();
        Item coal = Item.of("coal");
        Pocket chest = new Pocket(Map.of(GEM.text(), 64L, coal.text(), 20L));
        List<String> returns = new ArrayList<>();
        chest.afterInsert = () -> returns.add(chest.items.toString());
        InventorySession session = InventorySession.open(mesh, Scope.world(world), null, chest);
        await(session.ready());
        List<Long> moved = new ArrayList<>();
        for (Capacity capacity : List.of(Capacity.ofItems(5), Capacity.ofItems(5), Capacity.UNLIMITED, Capacity.UNLIMITED)) {
            await(mesh.storage(world).setCapacity(capacity));
            moved.add(await(session.transfer(input).offer(Map.of(GEM, 64L, coal, chest.count(coal)))));
        }
        assertEquals(List.of(5L, 0L, 7L, 0L), moved);
        assertEquals(List.of(), returns);
    }

    @Test
    void aTableThatHasThrownGetsTheLatestChangesAgain() throws Exception {
        Table<Anchor> table = new Table<>(List.of());
        try (var registry = new SyncAwareAnchorRegistry(table, mesh, adopting(table))) {
            Anchor removed = await(registry.register(anchorAt(world, 0)));
            table.isBusy = true;
            await(registry.unregister(removed.id()));
            Anchor added = await(registry.register(anchorAt(world, 0)));
            await(registry.unregister(await(registry.register(anchorAt(world, 1))).id()));
            table.isBusy = false;
            until(() -> table.rows.containsKey(added.id()));
            assertEquals(Map.of(added.id(), added), table.rows);
        }
    }

    @Test
    void offersTakeTurnsAndLeaveAReleasedChestAlone() throws Exception {
        Anchor anchor = await(mesh.anchors().create(anchorAt(world, 0)));
        UUID input = await(mesh.containerTransfers().create(new ContainerTransfer(UUID.randomUUID(), anchor.id(),
                anchor.position(), Direction.INPUT, Filter.BLACKLIST, List.of(), 1_000, true, null, null, Map.of(), 0))).id();
        await(mesh.storage(world).setCapacity(Capacity.ofItems(5)));
        Pocket chest = new Pocket(Map.of(GEM.text(), 64L));
        List<String> returns = new ArrayList<>();
        chest.afterInsert = () -> returns.add(chest.items.toString());
        InventorySession session = InventorySession.open(mesh, Scope.world(world), null, chest);
        await(session.ready());
        CompletableFuture<Long> first = session.transfer(input).offer(Map.of(GEM, 3L));
        CompletableFuture<Long> second = session.transfer(input).offer(Map.of(GEM, 3L));
        assertEquals(List.of(3L, 2L, List.of()), List.of(await(first), await(second), returns));

        await(mesh.storage(world).setCapacity(Capacity.UNLIMITED));
        CompletableFuture<Long> late = session.transfer(input).offer(Map.of(GEM, 10L));
        long dropped = chest.count(GEM);
        CompletableFuture<Void> released = session.release(debts -> assertEquals(Map.of(), debts));
        await(session.ended());
        autosave(mesh);
        await(released);
        assertEquals(0, await(late));
        assertEquals(64, dropped + await(mesh.storage(world).quantity(GEM)));
    }

    @Test
    void aCapacityIsReadBackExactly() throws Exception {
        Storage storage = mesh.storage(world);
        assertEquals(Capacity.UNLIMITED, await(storage.capacity()));
        Capacity capacity = Capacity.ofItems(Long.MAX_VALUE - 1).withKinds(54).withPerKind(64);
        await(storage.setCapacity(capacity));
        assertEquals("INVALID_ARGUMENT", codeOf(storage.setCapacity(Capacity.ofItems(-1))));
        assertEquals("CONFLICT", codeOf(mesh.storage(world, "nether").setCapacity(Capacity.ofItems(1))));
        assertEquals(capacity, await(storage.capacity()));
    }

    private <T extends Entity> RegistryOptions<T> adopting(Table<T> table) {
        return new RegistryOptions<T>().adopt(world, table.rows::values).worlds(List.of(world)).onKept(kept::add);
    }

    private static Anchor anchorAt(String world, int x) {
        return Anchor.of(UUID.randomUUID(), world, new WorldPosition(world, new Position(x, 64, 0)));
    }

    private static ContainerTransfer hopperOf(Anchor anchor) {
        return ContainerTransfer.of(UUID.randomUUID(), anchor.id(), anchor.position(), Direction.INPUT);
    }
}
