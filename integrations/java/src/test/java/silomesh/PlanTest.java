package silomesh;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;

import java.time.Duration;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;

/** The providers, the typed entities with their registries, and the counter. */
final class PlanTest extends NodeFixture {
    private static final ServerIdentity SERVER = new ServerIdentity("a", "test", "", 0);
    private static final SyncConfig CONFIG = new SyncConfig("test", SERVER, SyncBackendType.MESH,
            ConsistencyLevel.STRONG, Duration.ofHours(1), 2, Duration.ofSeconds(1), true);

    private static final class Table<T extends Entity> implements SyncAwareRegistry.Table<T> {
        final Map<UUID, T> entries = new HashMap<>();
        CompletableFuture<Void> nextChange = new CompletableFuture<>();

        @Override
        public void register(T entity) {
            entries.put(entity.id(), entity);
            nextChange.complete(null);
        }

        @Override
        public void unregister(UUID id) {
            entries.remove(id);
        }

        @Override
        public Collection<UUID> ids() {
            return entries.keySet();
        }
    }

    @Test
    void providerInMemory() throws Exception {
        SyncProvider inMemory = new InMemorySyncProvider(CONFIG);
        assertEquals("NOT_CONNECTED", codeOf(inMemory.getState("a")), "memory: before connect");
        inMemory.connect(SERVER);
        contract("memory", inMemory);
    }

    @Test
    void providerOnNode() throws Exception {
        try (SiloMeshClient configured = new SiloMeshClient(url, tokenFile, "configured", GAME)) {
            await(configured.connectWith(CONFIG));
            contract("node", configured);
        }
    }

    /** Both providers have to behave alike. */
    private void contract(String name, SyncProvider sync) throws Exception {
        UUID entity = UUID.randomUUID();
        List<Byte> received = new ArrayList<>();
        CompletableFuture<SyncEvent> last = new CompletableFuture<>();
        sync.subscribe(event -> {
            if (event.entityId().equals(entity) && received.add(event.payload()[0]) && received.size() == 2) {
                last.complete(event);
            }
        });
        List<SyncEvent> events = List.of(1, 2, 3).stream()
                .map(number -> SyncEvent.draft(SyncEventType.SERVER_JOIN, entity, "x", new byte[] {number.byteValue()}))
                .toList();
        String tooMany = codeOf(sync.publishBatch(events));
        await(sync.publishBatch(events.subList(0, 2)));
        assertEquals(List.of(SERVER, "INVALID_ARGUMENT", "[1, 2]"),
                List.of(await(last).origin(), tooMany, received.toString()), name + ": events");
        sync.incrementCounter("plan", 5);
        sync.setState("plan", new byte[] {9}, Duration.ofHours(1));
        assertEquals(List.of(3L, "[9]"),
                List.of(await(sync.incrementCounter("plan", -2)),
                        Arrays.toString(await(sync.getState("plan")))),
                name + ": counters and state");
        CompletableFuture<String> failing =
                sync.executeAtomic("plan", () -> List.<String>of().get(0), Duration.ofMinutes(1));
        await(failing.exceptionally(failure -> null));
        assertEquals("free", await(sync.executeAtomic("plan", () -> "free", PATIENCE)),
                name + ": a failed operation frees its lock");
        limits(name, sync);
        reconnection(name, sync);
        await(sync.disconnect());
    }

    private void reconnection(String name, SyncProvider sync) throws Exception {
        UUID entity = UUID.randomUUID();
        CompletableFuture<SyncEvent> heard = new CompletableFuture<>();
        sync.subscribe(event -> {
            if (event.entityId().equals(entity)) {
                heard.complete(event);
            }
        });
        await(sync.disconnect());
        await(sync.connect(SERVER));
        await(sync.publish(SyncEvent.draft(SyncEventType.ANCHOR_CREATED, entity, "anchor", new byte[] {7})));
        assertEquals(SyncEventType.ANCHOR_CREATED, await(heard).type(), name + ": a subscriber after a reconnection");
    }

    private void limits(String name, SyncProvider sync) throws Exception {
        UUID entity = UUID.randomUUID();
        List<String> codes = new ArrayList<>();
        for (CompletableFuture<?> call : List.of(
                sync.incrementCounter("", 1),
                sync.incrementCounter("a\nb", 1),
                sync.executeAtomic("k".repeat(129), () -> "", PATIENCE),
                sync.getState(""),
                sync.setState("k".repeat(1_025), new byte[1], null),
                sync.setState("\ud800", new byte[1], null),
                sync.setState("k", new byte[1], Duration.ofMillis(Long.MAX_VALUE)),
                sync.publish(SyncEvent.draft(SyncEventType.SERVER_JOIN, null, "x", null)),
                sync.publish(SyncEvent.draft(SyncEventType.SERVER_JOIN, entity, "", null)),
                sync.publish(SyncEvent.draft(SyncEventType.SERVER_JOIN, entity, "x", new byte[32 * 1024 + 1])))) {
            codes.add(codeOf(call));
        }
        assertEquals(Collections.nCopies(codes.size(), "INVALID_ARGUMENT"), codes, name + ": bad input");
        assertEquals("succeeded with 0", codeOf(sync.executeAtomic("zero", () -> 0, Duration.ZERO)),
                name + ": a free lock needs no timeout");
        sync.incrementCounter("caf\u00e9", Long.MAX_VALUE);
        assertEquals(List.of(Long.MAX_VALUE, Long.MAX_VALUE - 1),
                List.of(await(sync.incrementCounter("cafe\u0301", 5)),
                        await(sync.incrementCounter("caf\u00e9", -6))),
                name + ": a counter beyond a long goes on counting, in either spelling of its key");
        assertEquals(0, await(sync.executeAtomic("endless", () -> 0, ChronoUnit.FOREVER.getDuration())),
                name + ": an endless timeout");
    }

    @Test
    void registries() throws Exception {
        Anchor first = Anchor.of(UUID.randomUUID(), "first", placeAt(-1));
        Anchor second = Anchor.of(UUID.randomUUID(), "second", placeAt(-2));
        await(mesh.anchors().create(first));
        Table<Anchor> anchors = new Table<>();
        anchors.register(second);
        try (SyncAwareAnchorRegistry registry = new SyncAwareAnchorRegistry(anchors, mesh)) {
            await(registry.ready());
            assertEquals(List.of(placeAt(-1), true),
                    List.of(anchors.entries.get(first.id()).position(), anchors.entries.containsKey(second.id())),
                    "a table gets the mesh's anchors, and keeps one that the mesh has never had");
            Anchor created = await(registry.register(second));
            Anchor other = second.withMetadata(Map.of("range", 8L));
            String refused = codeOf(registry.register(other));
            await(registry.register(other, (local, remote, context) -> local));
            assertEquals(List.of("CONFLICT", other.metadata(), "CONFLICT"),
                    List.of(refused, anchors.entries.get(second.id()).metadata(),
                            codeOf(registry.update(created))),
                    "a resolver decides a conflict, and an outdated update is one");
        }

        Table<ContainerTransfer> transfers = new Table<>();
        try (SyncAwareTransferRegistry registry = new SyncAwareTransferRegistry(transfers, mesh)) {
            await(registry.ready());
            Set<UUID> before = Set.copyOf(transfers.ids());
            transfers.nextChange = new CompletableFuture<>();
            UUID id = UUID.randomUUID();
            mesh.containerTransfers().create(
                    ContainerTransfer.of(id, first.id(), placeAt(-3), ContainerTransfer.Direction.OUTPUT));
            await(transfers.nextChange);
            await(registry.update(transfers.entries.get(id).withPace(5, false)));
            assertEquals(5L, transfers.entries.get(id).rate(), "a table follows events and updates");
            await(registry.unregister(id));
            assertEquals(before, transfers.ids(), "and deletions");
        }

        Transfer transfer = await(
                mesh.transfers().create(Transfer.of(UUID.randomUUID(), first.id(), second.id(), List.of("coal"))));
        Transfer reversed = Transfer.of(transfer.id(), second.id(), first.id(), transfer.items());
        assertEquals(List.of("INVALID_ARGUMENT", List.of(transfer)),
                List.of(codeOf(mesh.transfers().update(reversed)),
                        await(mesh.transfers().list())),
                "the ends of a transfer cannot change");
    }

    @Test
    void counter() {
        CrdtCounter shared = new CrdtCounter().deposit("a", 10);
        CrdtCounter one = shared.withdraw("a", 3);
        CrdtCounter other = shared.deposit("b", 5).withdraw("b", 1);
        assertEquals(List.of(11L, other.merge(one).merge(one)), List.of(one.merge(other).value(), one.merge(other)),
                "a merge is commutative and idempotent");
        assertFalse(new Position(0, -1, 0).toKey() == new Position(0, -1, -1).toKey(),
                "negative coordinates have keys of their own");
    }

    private WorldPosition placeAt(int y) {
        return new WorldPosition("plan", new Position(0, y, 0));
    }
}
