package silomesh;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;

import java.lang.ref.WeakReference;
import java.util.Map;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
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
