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
import silomesh.Anchor;
import silomesh.ConsistencyLevel;
import silomesh.ContainerTransfer;
import silomesh.CrdtCounter;
import silomesh.Entity;
import silomesh.InMemorySyncProvider;
import silomesh.Position;
import silomesh.ServerIdentity;
import silomesh.SiloMeshClient;
import silomesh.SyncAwareAnchorRegistry;
import silomesh.SyncAwareRegistry;
import silomesh.SyncAwareTransferRegistry;
import silomesh.SyncBackendType;
import silomesh.SyncConfig;
import silomesh.SyncEvent;
import silomesh.SyncEventType;
import silomesh.SyncProvider;
import silomesh.Transfer;
import silomesh.WorldPosition;

/** The providers, the typed entities with their registries, and the counter. */
final class PlanTest {
    private static final ServerIdentity SERVER = new ServerIdentity("a", "test", "", 0);
    private static final SyncConfig CONFIG = new SyncConfig("test", SERVER, SyncBackendType.MESH,
            ConsistencyLevel.STRONG, Duration.ofHours(1), 2, Duration.ofSeconds(1), true);

    private PlanTest() {}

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

    static void run(SiloMeshClient mesh, SiloMeshClient unconnected) throws Exception {
        SyncProvider inMemory = new InMemorySyncProvider(CONFIG);
        ClientTest.check("memory: before connect", ClientTest.codeOf(inMemory.getState("a")), "NOT_CONNECTED");
        inMemory.connect(SERVER);
        contract("memory", inMemory);
        ClientTest.await(unconnected.connectWith(CONFIG));
        contract("node", unconnected);
        registries(mesh);
        counter();
    }

    /** Both providers have to behave alike. */
    private static void contract(String name, SyncProvider sync) throws Exception {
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
        String tooMany = ClientTest.codeOf(sync.publishBatch(events));
        ClientTest.await(sync.publishBatch(events.subList(0, 2)));
        ClientTest.check(name + ": events",
                List.of(ClientTest.await(last).origin(), tooMany, received.toString()),
                List.of(SERVER, "INVALID_ARGUMENT", "[1, 2]"));
        sync.incrementCounter("plan", 5);
        sync.setState("plan", new byte[] {9}, Duration.ofHours(1));
        ClientTest.check(name + ": counters and state",
                List.of(ClientTest.await(sync.incrementCounter("plan", -2)),
                        Arrays.toString(ClientTest.await(sync.getState("plan")))),
                List.of(3L, "[9]"));
        CompletableFuture<String> failing =
                sync.executeAtomic("plan", () -> List.<String>of().get(0), Duration.ofMinutes(1));
        ClientTest.await(failing.exceptionally(failure -> null));
        ClientTest.check(name + ": a failed operation frees its lock",
                ClientTest.await(sync.executeAtomic("plan", () -> "free", ClientTest.PATIENCE)), "free");
        limits(name, sync);
        ClientTest.await(sync.disconnect());
    }

    private static void limits(String name, SyncProvider sync) throws Exception {
        UUID entity = UUID.randomUUID();
        List<String> codes = new ArrayList<>();
        for (CompletableFuture<?> call : List.of(
                sync.incrementCounter("", 1),
                sync.incrementCounter("a\nb", 1),
                sync.executeAtomic("k".repeat(129), () -> "", ClientTest.PATIENCE),
                sync.getState(""),
                sync.setState("k".repeat(1_025), new byte[1], null),
                sync.setState("\ud800", new byte[1], null),
                sync.setState("k", new byte[1], Duration.ofMillis(Long.MAX_VALUE)),
                sync.publish(SyncEvent.draft(SyncEventType.SERVER_JOIN, null, "x", null)),
                sync.publish(SyncEvent.draft(SyncEventType.SERVER_JOIN, entity, "", null)),
                sync.publish(SyncEvent.draft(SyncEventType.SERVER_JOIN, entity, "x", new byte[32 * 1024 + 1])))) {
            codes.add(ClientTest.codeOf(call));
        }
        ClientTest.check(name + ": bad input", codes, Collections.nCopies(codes.size(), "INVALID_ARGUMENT"));
        ClientTest.check(name + ": a free lock needs no timeout",
                ClientTest.codeOf(sync.executeAtomic("zero", () -> 0, Duration.ZERO)), "succeeded with 0");
        sync.incrementCounter("caf\u00e9", Long.MAX_VALUE);
        ClientTest.check(name + ": a counter beyond a long goes on counting, in either spelling of its key",
                List.of(ClientTest.await(sync.incrementCounter("cafe\u0301", 5)),
                        ClientTest.await(sync.incrementCounter("caf\u00e9", -6))),
                List.of(Long.MAX_VALUE, Long.MAX_VALUE - 1));
        ClientTest.check(name + ": an endless timeout",
                ClientTest.await(sync.executeAtomic("endless", () -> 0, ChronoUnit.FOREVER.getDuration())), 0);
    }

    private static void registries(SiloMeshClient mesh) throws Exception {
        Anchor first = Anchor.of(UUID.randomUUID(), "first", placeAt(-1));
        Anchor second = Anchor.of(UUID.randomUUID(), "second", placeAt(-2));
        ClientTest.await(mesh.anchors().create(first));
        Table<Anchor> anchors = new Table<>();
        anchors.register(second);
        try (SyncAwareAnchorRegistry registry = new SyncAwareAnchorRegistry(anchors, mesh)) {
            ClientTest.await(registry.ready());
            ClientTest.check("a table takes over the mesh's anchors",
                    List.of(anchors.entries.get(first.id()).position(), anchors.entries.containsKey(second.id())),
                    List.of(placeAt(-1), false));
            Anchor created = ClientTest.await(registry.register(second));
            Anchor other = second.withMetadata(Map.of("range", 8L));
            String refused = ClientTest.codeOf(registry.register(other));
            ClientTest.await(registry.register(other, (local, remote, context) -> local));
            ClientTest.check("a resolver decides a conflict, and an outdated update is one",
                    List.of(refused, anchors.entries.get(second.id()).metadata(),
                            ClientTest.codeOf(registry.update(created))),
                    List.of("CONFLICT", other.metadata(), "CONFLICT"));
        }

        Table<ContainerTransfer> transfers = new Table<>();
        try (SyncAwareTransferRegistry registry = new SyncAwareTransferRegistry(transfers, mesh)) {
            ClientTest.await(registry.ready());
            Set<UUID> before = Set.copyOf(transfers.ids());
            transfers.nextChange = new CompletableFuture<>();
            UUID id = UUID.randomUUID();
            mesh.containerTransfers().create(
                    ContainerTransfer.of(id, first.id(), placeAt(-3), ContainerTransfer.Direction.OUTPUT));
            ClientTest.await(transfers.nextChange);
            ClientTest.await(registry.update(transfers.entries.get(id).withPace(5, false)));
            ClientTest.check("a table follows events and updates", transfers.entries.get(id).rate(), 5L);
            ClientTest.await(registry.unregister(id));
            ClientTest.check("and deletions", transfers.ids(), before);
        }

        Transfer transfer = ClientTest.await(
                mesh.transfers().create(Transfer.of(UUID.randomUUID(), first.id(), second.id(), List.of("coal"))));
        Transfer reversed = Transfer.of(transfer.id(), second.id(), first.id(), transfer.items());
        ClientTest.check("the ends of a transfer cannot change",
                List.of(ClientTest.codeOf(mesh.transfers().update(reversed)),
                        ClientTest.await(mesh.transfers().list())),
                List.of("INVALID_ARGUMENT", List.of(transfer)));
    }

    private static void counter() {
        CrdtCounter shared = new CrdtCounter().deposit("a", 10);
        CrdtCounter one = shared.withdraw("a", 3);
        CrdtCounter other = shared.deposit("b", 5).withdraw("b", 1);
        ClientTest.check("a merge is commutative and idempotent",
                List.of(one.merge(other).value(), one.merge(other)), List.of(11L, other.merge(one).merge(one)));
        ClientTest.check("negative coordinates have keys of their own",
                new Position(0, -1, 0).toKey() == new Position(0, -1, -1).toKey(), false);
    }

    private static WorldPosition placeAt(int y) {
        return new WorldPosition("plan", new Position(0, y, 0));
    }
}
