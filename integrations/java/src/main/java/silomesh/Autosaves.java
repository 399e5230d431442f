package silomesh;

import java.util.Collection;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;
import java.util.function.Supplier;

/** Passes the autosaves that a game reports on to the sessions whose saves its engine writes. Any thread may use it. */
final class Autosaves {
    /** A move that is unsaved for so long shows that the game has stopped reporting its autosaves. */
    private static final long LONGEST_UNSAVED_NANOS = TimeUnit.MINUTES.toNanos(15);

    /** Tests replace it, so that they need not wait. */
    volatile LongSupplier clock = System::nanoTime;
    /** Each goes when its session ends, or with the next autosave if its inventory was released. */
    private final Set<EngineSaver> savers = ConcurrentHashMap.newKeySet();
    private volatile boolean isReported;

    /** Without reports, nobody else would get what a session inserts before that session ends. */
    void requireReported() {
        if (!isReported) {
            throw new IllegalStateException("the engine's autosaves are not reported, so other players could not take"
                    + " what a session inserts; call SiloMeshClient.autosave once at the start, and then for each autosave");
        }
    }

    boolean isOverdue(long unsavedNanos) {
        return clock.getAsLong() - unsavedNanos > LONGEST_UNSAVED_NANOS;
    }

    void add(EngineSaver saver) {
        savers.add(saver);
    }

    void remove(EngineSaver saver) {
        savers.remove(saver);
    }

    /** See {@link SiloMeshClient#autosave}. The stamps are read before the engine begins, so its saves are no older. */
    CompletableFuture<Void> report(Supplier<? extends CompletionStage<? extends Collection<Scope>>> write) {
        isReported = true;
        CompletableFuture<Void> begun = new CompletableFuture<>();
        CompletableFuture<Set<Scope>> missed = begun.thenCompose(none -> write.get().thenApply(Set::<Scope>copyOf));
        CompletableFuture<?>[] confirmed =
                savers.stream().map(saver -> saver.follow(missed)).toArray(CompletableFuture<?>[]::new);
        begun.complete(null);
        return missed.thenCompose(scopes -> CompletableFuture.allOf(confirmed));
    }
}
