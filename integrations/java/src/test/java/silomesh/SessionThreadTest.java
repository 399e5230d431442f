package silomesh;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.lang.ref.WeakReference;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;

final class SessionThreadTest extends NodeFixture {
    private static final Item GEM = Item.of("gem");

    @Test
    void aSessionThatIsOpenedAgainOnAnotherExecutorBooksNothingMore() throws Exception {
        TickExecutor world = new TickExecutor();
        SessionBuilder builder = InventorySession.builder(mesh, Scope.player("ann"));
        Pocket pocket = new Pocket(Map.of());
        await(mesh.storage("vault").deposit(GEM, 64));
        // Each method reference is another object, although both mean one thread.
        InventorySession first = builder.executor(world::execute).open(null, pocket);
        world.await(first.ready(), PATIENCE);
        first.storage("vault").take(GEM, 64);
        assertEquals(0, await(mesh.storage("vault").quantity(GEM)));

        InventorySession second = builder.executor(world::execute).open(pocket.stamp, pocket);
        boolean admitsMoves = first.isReady();
        world.await(second.ready(), PATIENCE);
        assertEquals(64, pocket.count(GEM) + await(mesh.storage("vault").quantity(GEM)));
        assertFalse(admitsMoves);
    }

    @Test
    void movesFromAnotherThreadRunInOrderOnTheSessions() throws Exception {
        Purse purse = new Purse();
        Set<Thread> threads = ConcurrentHashMap.newKeySet();
        purse.beforeChange = () -> threads.add(Thread.currentThread());
        InventorySession session = InventorySession.builder(mesh, Scope.player("bob")).load(new FaultyStore(), purse);
        await(session.ready());
        // The game does not tick meanwhile, so a call that blocked would never return.
        List<CompletableFuture<Long>> moves = CompletableFuture.supplyAsync(() -> LongStream.of(30, 20, 40, 5)
                .mapToObj(amount -> session.storage("bank").insert(GEM, amount))
                .toList()).get();
        assertEquals(64, purse.gems);
        await(CompletableFuture.allOf(moves.toArray(CompletableFuture<?>[]::new)));
        assertEquals(List.of(30L, 20L, 14L, 0L), moves.stream().map(CompletableFuture::join).toList());
        assertEquals(Set.of(Thread.currentThread()), threads);
    }

    @Test
    void aCallThatCannotBeQueuedIsRefusedOnlyWithTheOption() throws Exception {
        Thread game = Thread.currentThread();
        SessionBuilder builder = InventorySession.builder(mesh, Scope.player("cid"));
        InventorySession lenient = builder.open(null, new Pocket(Map.of()));
        await(lenient.ready());
        CompletableFuture.runAsync(lenient::close).get();
        await(lenient.ended());
        assertEquals(Set.of("close()"), mesh.warnedCalls());

        InventorySession strict = builder.requireThread(() -> Thread.currentThread() == game).open(null, new Pocket(Map.of()));
        await(strict.ready());
        List<Runnable> calls = List.of(
                strict::close, strict::debts, () -> strict.release(debts -> {}), () -> builder.open(null, new Pocket(Map.of())));
        for (Runnable call : calls) {
            CompletableFuture.runAsync(() -> assertThrows(IllegalStateException.class, call::run)).get();
        }
        assertTrue(strict.isReady());
    }

    @Test
    void aSessionTakesNoStepThatItsPhaseForbids() {
        assertThrows(IllegalStateException.class, () -> SessionPhase.ENDED.after(SessionPhase.Step.END));
        assertThrows(IllegalStateException.class, () -> SessionPhase.OPENING.after(SessionPhase.Step.DOUBT));
        assertThrows(IllegalStateException.class, () -> SessionPhase.IN_DOUBT.after(SessionPhase.Step.RELEASE));
        assertEquals(SessionPhase.ENDED, SessionPhase.ENDED.after(SessionPhase.Step.SAVED));
    }

    @Test
    void anUnloadedWorldIsForgottenOnceTheSessionHasLeftIt() throws Exception {
        ExecutorService world = Executors.newCachedThreadPool();
        world.shutdown();
        SessionThread thread = new SessionThread(mesh, world);
        WeakReference<GameThread> left = new WeakReference<>(thread.target());
        thread.execute(() -> {});
        thread.moveTo(GAME);
        // A timer that still retried the world's executor would keep this reference alive.
        while (!left.refersTo(null)) {
            System.gc();
            Thread.sleep(100);
        }
    }
}
