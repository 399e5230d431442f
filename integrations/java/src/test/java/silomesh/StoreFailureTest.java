package silomesh;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static silomesh.Purse.GEM;

import java.io.IOException;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.Stream;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestFactory;
import org.junit.jupiter.api.io.TempDir;

final class StoreFailureTest extends NodeFixture {
    private static final Duration SHORT = Duration.ofSeconds(1);

    private final class Player {
        final String id = UUID.randomUUID().toString();
        final FaultyStore store = new FaultyStore();
        final List<SaveFailure> failures = new ArrayList<>();
        Purse purse;
        InventorySession session;
        SaveStore.Save backup;

        SessionBuilder builder(SiloMeshClient client) {
            return InventorySession.builder(client, Scope.player(id))
                    .takeOverAfter(Duration.ofSeconds(2))
                    .takeOverSilentAfter(Duration.ofMinutes(1))
                    .onSaveFailed(failures::add);
        }

        InventorySession load(SessionBuilder builder) {
            purse = new Purse();
            session = builder.load(store, purse);
            return session;
        }

        void run(String... steps) throws Exception {
            for (String step : steps) {
                String[] words = (step + " 0").split(" ");
                run(words[0], words[1], words[1].matches("\\d+") ? Long.parseLong(words[1]) : 0);
            }
        }

        private void run(String word, String argument, long amount) throws Exception {
            switch (word) {
                case "log-in" -> {
                    await(load(builder(mesh)).ready());
                    assertEquals(amount, purse.gems);
                }
                case "refused" -> assertEquals(argument, codeOf(load(builder(mesh)).ready()));
                case "store" -> store.mode = argument;
                case "hold" -> purse.gems = amount;
                case "insert" -> assertEquals(amount, await(session.storage(id).insert(GEM, amount)));
                case "save" -> session.save();
                case "told" -> until(() -> !failures.isEmpty());
                case "stored" -> until(() -> store.gems() == amount);
                case "arrive" -> store.arrive();
                case "log-out" -> session.close();
                case "logout-fails" -> {
                    mesh.storeThreads().setPatience(SHORT);
                    assertEquals("SAVE_CALLBACK_FAILED", codeOf(session.ended()));
                    mesh.storeThreads().setPatience(PATIENCE);
                }
                case "logout-succeeds" -> await(session.ended());
                case "back-up" -> backup = store.row;
                case "restore" -> store.row = backup;
                case "vault" -> assertEquals(amount, await(mesh.storage(id).quantity(GEM)));
                default -> throw new IllegalArgumentException(word);
            }
        }
    }

    private final Player ann = new Player();

    /** The library runs the same cases. */
    @TestFactory
    Stream<DynamicTest> sharedCases() throws IOException {
        return Json.objects(Json.parse(Files.readString(Path.of("../store-cases.json")))).stream()
                .map(each -> DynamicTest.dynamicTest(
                        (String) each.get("name"),
                        () -> new Player().run(Json.strings(each.get("steps")).toArray(String[]::new))));
    }

    @Test
    void aLoginOutlastsAFailedReadButNotAnOutage() throws Exception {
        ann.store.failingReads = 1;
        ann.run("log-in 64", "log-out", "logout-succeeds", "store down");
        mesh.storeThreads().setPatience(SHORT);
        ann.run("refused SAVE_CALLBACK_FAILED");
    }

    @Test
    void theOperatorSeesFailingAndMissingSaves() throws Exception {
        ann.run("log-in 64", "store down", "insert 4", "told");
        until(() -> command("saves").contains("player:" + ann.id));
        assertTrue(command("saves").contains("the store down on purpose"));
        assertEquals(List.of(1, false), List.of(ann.failures.get(0).failures(), ann.failures.get(0).isLast()));
        ann.run("log-out", "logout-fails");
        assertEquals(List.of(Scope.player(ann.id)), mesh.unsaved());
        ann.run("store up", "stored 60");
        until(() -> mesh.unsaved().isEmpty() && !command("saves").contains("player:" + ann.id));
    }

    @Test
    void aLogoutThatARestoredStoreRefusesIsUnsaved() throws Exception {
        ann.run("log-in 64", "log-out", "logout-succeeds", "back-up", "log-in 64", "hold 4", "save", "stored 4", "restore", "log-out");
        assertEquals("SCOPE_CLOSED", codeOf(ann.session.ended()));
        assertEquals(List.of(Scope.player(ann.id)), mesh.unsaved());
    }

    @Test
    void aLogoutDoesNotBringBackADeletedSave() throws Exception {
        ann.run("log-in 64", "restore", "log-out");
        assertEquals("SCOPE_CLOSED", codeOf(ann.session.ended()));
        assertNull(ann.store.row);
    }

    @Test
    void aDeletionEndsASessionWithoutTakeOver() throws Exception {
        await(ann.load(InventorySession.builder(mesh, Scope.player(ann.id)).withoutTakeOver()).ready());
        ann.run("restore", "save");
        assertEquals("SCOPE_CLOSED", codeOf(ann.session.ended()));
        assertNull(ann.store.row);
    }

    @Test
    void anErrorFromItemCountsCostsNoSave() throws Exception {
        ann.run("log-in 64");
        ann.purse.beforeCounts = () -> {
            throw new NoClassDefFoundError("on purpose");
        };
        ann.run("insert 4", "stored 60", "hold 7", "log-out", "logout-succeeds");
        assertEquals(7, ann.store.gems());
    }

    @Test
    void aLogoutInDoubtDoesNotReplaceARestoredSave() throws Exception {
        ann.run("log-in 64", "back-up", "hold 4", "save", "stored 4", "store down", "log-out", "told", "restore", "store up");
        assertEquals("SCOPE_CLOSED", codeOf(ann.session.ended()));
        assertEquals(64, ann.store.gems());
    }

    @Test
    void aLoginAndALogoutFailWhileTheyQueueBehindOtherSessions() throws Exception {
        ann.run("log-in 64", "store down", "save", "told");
        // One failure is not yet an outage.
        assertThrows(IOException.class, () -> mesh.storeThreads().limited(() -> ann.store.read(Scope.player(ann.id))));
        Semaphore never = new Semaphore(0);
        CountDownLatch busy = new CountDownLatch(8);
        for (int thread = 0; thread < 8; thread++) {
            mesh.storeThreads().repeat(0, () -> {
                busy.countDown();
                never.acquire();
                return Optional.of(true);
            });
        }
        busy.await();
        mesh.storeThreads().setPatience(SHORT);
        new Player().run("store down", "refused SAVE_CALLBACK_FAILED");
        ann.run("hold 4", "log-out", "logout-fails", "store up");
        never.release(8);
        ann.run("stored 4");
    }

    @Test
    void theOperatorSeesWhatALastSnapshotThatFailsHasLeftOut() throws Exception {
        ann.run("log-in 64", "insert 4", "stored 60");
        // A purse cannot write that into its snapshot.
        ann.purse.gems = -1000;
        ann.run("log-out");
        until(() -> command("saves").matches(".*" + ann.id + ".*may exist twice: 1060 .*"));
    }

    @Test
    void aWriteThatNeverReturnsIsRepeated() throws Exception {
        Semaphore never = new Semaphore(0);
        AtomicBoolean hangs = new AtomicBoolean();
        Purse purse = new Purse();
        InventorySession session = ann.builder(mesh).load(new SaveStore() {
            @Override
            public Optional<Save> read(Scope scope) throws IOException {
                return ann.store.read(scope);
            }

            @Override
            public boolean write(Scope scope, Save save, String replaces) throws IOException {
                if (hangs.getAndSet(false)) {
                    never.acquireUninterruptibly();
                }
                return ann.store.write(scope, save, replaces);
            }
        }, purse);
        await(session.ready());
        mesh.storeThreads().setPatience(SHORT);
        hangs.set(true);
        purse.gems = 9;
        await(session.save());
        never.release();
        assertEquals(9, ann.store.gems());
    }

    @Test
    void aReadThatNeverReturnsRefusesNoLogin() throws Exception {
        Semaphore never = new Semaphore(0);
        AtomicBoolean hangs = new AtomicBoolean(true);
        mesh.storeThreads().setPatience(Duration.ofSeconds(3));
        InventorySession session = ann.builder(mesh).load(new SaveStore() {
            @Override
            public Optional<Save> read(Scope scope) throws IOException {
                if (hangs.getAndSet(false)) {
                    never.acquireUninterruptibly();
                }
                return ann.store.read(scope);
            }

            @Override
            public boolean write(Scope scope, Save save, String replaces) throws IOException {
                return ann.store.write(scope, save, replaces);
            }
        }, new Purse());
        await(session.ready());
        never.release();
        assertEquals(64, ann.store.gems());
    }

    @Test
    void theGameCanRepairItsLastSnapshot() throws Exception {
        await(ann.load(ann.builder(mesh).onSaveFailed(failure -> ann.purse.gems = failure.isLast() ? 5 : 6)).ready());
        ann.run("hold 1000", "log-out", "logout-succeeds");
        assertEquals(5, ann.store.gems());
    }

    @Test
    void aRestoredCopyThatWasTakenOverIsRefusedOnceItsServerIsBack(@TempDir Path directory) throws Exception {
        try (SiloMeshClient other = new SiloMeshClient(URI.create(command("start " + directory)), tokenFile, "b", GAME)) {
            await(other.connect());
            await(ann.load(ann.builder(other)).ready());
            ann.run("back-up", "insert 64", "log-out", "logout-succeeds");
        }
        command("stop");
        ann.run("restore");
        await(ann.load(ann.builder(mesh).takeOverSilentAfter(Duration.ofSeconds(2))).ready());
        command("start " + directory);
        assertEquals("SAVE_UNVERIFIABLE", codeOf(ann.session.ended()));
        assertFalse(Stamp.parse(ann.store.row.stamp()).carried().isEmpty(), "the next login is refused too");
        command("stop");
    }
}
