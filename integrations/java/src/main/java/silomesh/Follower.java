package silomesh;

import java.lang.System.Logger.Level;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import java.util.function.Supplier;

/**
 * Keeps a copy of the node's data current. Events only say what to read again, and one round of reads runs at a time,
 * so neither a repeated nor a late event can leave an old value in the copy.
 *
 * @param <K> what names one entry
 */
final class Follower<K> {
    /** Beyond this many changed entries, reading everything is cheaper. */
    private static final int MOST_CHANGED = 1_024;
    private static final long RETRY_MS = 1_000;

    private final GameThread game;
    private final Supplier<CompletableFuture<?>> readAll;
    private final Function<List<K>, CompletableFuture<?>> read;
    private final Set<K> changed = new LinkedHashSet<>();
    /** What callers wait for: the rounds that have begun and not succeeded, and the one that has yet to begin. */
    private final List<CompletableFuture<Void>> awaited = new ArrayList<>();
    private CompletableFuture<Void> nextRound;
    private boolean needsAll;
    private boolean isDue;
    private boolean isReading;
    private boolean isFailing;
    private boolean isClosed;

    Follower(GameThread game, Supplier<CompletableFuture<?>> readAll, Function<List<K>, CompletableFuture<?>> read) {
        this.game = game;
        this.readAll = readAll;
        this.read = read;
    }

    synchronized void changed(K key) {
        if (changed.size() < MOST_CHANGED) {
            changed.add(key);
        } else {
            needsAll = true;
        }
        schedule();
    }

    synchronized void changedAll() {
        needsAll = true;
        schedule();
    }

    /** Returns a future that completes when a round that begins after this call has succeeded. */
    synchronized CompletableFuture<Void> caughtUp() {
        if (isClosed) {
            return CompletableFuture.failedFuture(SiloMeshClient.notConnected());
        }
        CompletableFuture<Void> round = nextRound == null ? new CompletableFuture<>() : nextRound;
        nextRound = round;
        schedule();
        return round.copy();
    }

    synchronized boolean isClosed() {
        return isClosed;
    }

    void close() {
        synchronized (this) {
            isClosed = true;
            if (nextRound != null) {
                awaited.add(nextRound);
            }
        }
        release(SiloMeshClient.notConnected());
    }

    private void schedule() {
        if (!isDue && !isReading && !isClosed) {
            // The delay gathers the events of one answer, and keeps the game's code from running under the lock.
            game.executeAfter(0, this::round);
        }
        isDue = true;
    }

    private void round() {
        List<K> keys;
        boolean isAll;
        synchronized (this) {
            if (isClosed) {
                return;
            }
            keys = List.copyOf(changed);
            isAll = needsAll;
            changed.clear();
            if (nextRound != null) {
                awaited.add(nextRound);
            }
            nextRound = null;
            needsAll = false;
            isDue = false;
            isReading = true;
        }
        (isAll ? readAll.get() : read.apply(keys)).whenComplete((done, failure) -> ended(failure));
    }

    /** A round that has failed is repeated as a whole. One that was refused for good waits for the next change. */
    private void ended(Throwable failure) {
        Throwable cause = SiloMeshException.unwrap(failure);
        boolean mayPass = cause instanceof SiloMeshException known && (known.isRetryable() || known.isIndeterminate());
        synchronized (this) {
            if (failure != null && !isFailing && !isClosed) {
                Workers.LOG.log(Level.WARNING, "a copy of the node's data is out of date: " + cause);
            }
            isFailing = failure != null;
            isReading = false;
            needsAll |= isFailing;
            isDue |= mayPass;
            if (isDue && !isClosed) {
                game.executeAfter(isFailing ? RETRY_MS : 0, this::round);
            }
        }
        if (!mayPass) {
            release(cause);
        }
    }

    private void release(Throwable failure) {
        List<CompletableFuture<Void>> rounds;
        synchronized (this) {
            rounds = List.copyOf(awaited);
            awaited.clear();
        }
        for (CompletableFuture<Void> round : rounds) {
            if (failure == null) {
                round.complete(null);
            } else {
                round.completeExceptionally(failure);
            }
        }
    }
}
