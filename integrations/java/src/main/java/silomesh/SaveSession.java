package silomesh;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;

/**
 * Keeps a saved world or player consistent with the storages, so that a crash of the game neither doubles nor loses an
 * item. It writes a checkpoint mark into each save, and when a save is loaded it has the node undo what followed the
 * mark. A mark is valid only on the server that made it, and a save that follows a move has to wait for the node.
 * {@link InventorySession} has neither limit, and opens these marks too.
 *
 * <p>Use a session only on the game's thread.
 *
 * @param <S> a copy of the state that the game saves
 * @deprecated Use {@link InventorySession}, which opens the saves of this class.
 */
@Deprecated(since = "0.4.0")
public final class SaveSession<S> {
    /**
     * What the game stores.
     *
     * @param <S> the type of the state
     * @param state the game's own data
     * @param mark a short string, which must be stored atomically with the state; null in a save from before the plugin
     */
    public record Save<S>(S state, String mark) {}

    /**
     * An operation since the loaded save that could not be undone, usually because others have taken the items.
     *
     * @param by the actor that the operation named, or null
     * @param item the kind of item
     * @param amount how many to give to the loaded state, or to take from it if negative
     */
    public record Correction(String by, Item item, long amount) {}

    /**
     * The game's side of a session.
     *
     * @param <S> the type of the state
     */
    public interface Handler<S> {
        /** Returns the stored save, if there is one. It runs on a background thread. */
        Optional<Save<S>> read() throws IOException;

        /** Replaces the live state with a stored one. It is not called when there is no save. */
        void apply(S state);

        /** Applies a correction to the live state. Items that the state lacks are a debt for the game to settle. */
        void correct(Correction correction);

        /** Returns a copy of the live state. */
        S snapshot();

        /** Replaces the stored save atomically and durably. It runs on a background thread. */
        void write(Save<S> save) throws IOException;
    }

    private final SiloMeshClient client;
    private final Scope scope;
    private final Handler<S> handler;

    /** The operations that wait until a save has taken its snapshot, or null while operations may start. */
    private List<Runnable> deferred;
    private int running;
    private CompletableFuture<Void> idle;
    private CompletableFuture<Void> lastSave = CompletableFuture.completedFuture(null);
    /** A save that has not begun yet, which further calls share. */
    private CompletableFuture<Void> nextSave;
    /** Set once an operation has ended without a known outcome. */
    private Throwable doubt;
    /** The mark of the last snapshot. */
    private String mark;
    private String committed;
    private CompletableFuture<Void> closing;

    private SaveSession(SiloMeshClient client, Scope scope, Handler<S> handler) {
        this.client = client;
        // The client refers to this very instance weakly.
        this.scope = new Scope(scope.kind(), scope.id());
        this.handler = handler;
    }

    /**
     * Loads the save, reconciles the storages with it, and writes a first save. It waits for any save of the scope that
     * is still under way. The game must not use the state before the future completes, or if it fails.
     */
    public static <S> CompletableFuture<SaveSession<S>> open(SiloMeshClient client, Scope scope, Handler<S> handler) {
        SaveSession<S> session = new SaveSession<>(client, scope, handler);
        return client.manualSaves()
                .afterSaves(scope)
                .thenCompose(saved -> Workers.detached("load", client.game(), handler::read))
                .thenCompose(stored -> stored.map(session::load).orElse(CompletableFuture.completedFuture(null)))
                .thenCompose(loaded -> session.save())
                .thenApply(saved -> session);
    }

    /** The scope to pass to {@link Storage#in}. */
    public Scope scope() {
        return scope;
    }

    /**
     * Runs an operation between the live state and a storage, so that no save falls between its two halves. It must
     * change the live state only within the supplier or in stages of the future that it returns. While a save waits for
     * its mark, the supplier is called a tick or two later.
     */
    public <T> CompletableFuture<T> run(Supplier<CompletableFuture<T>> operation) {
        if (closing != null) {
            return CompletableFuture.failedFuture(closedError());
        }
        CompletableFuture<Void> turn = new CompletableFuture<>();
        CompletableFuture<T> result = turn.thenCompose(started -> operation.get()).whenComplete((value, failure) -> {
            if (SiloMeshException.isIndeterminate(failure)) {
                doubt = failure;
            }
            if (--running == 0 && idle != null) {
                idle.complete(null);
            }
        });
        start(turn);
        // A copy, because cancelling the original would skip the count above.
        return result.copy();
    }

    /**
     * Saves the state once the running operations have ended. After an operation with an unknown outcome it fails,
     * since the live state may be wrong: open the session again, which goes back to the last save.
     */
    public CompletableFuture<Void> save() {
        if (closing != null) {
            return CompletableFuture.failedFuture(closedError());
        }
        if (nextSave != null) {
            return nextSave.copy();
        }
        CompletableFuture<Void> previous = lastSave;
        CompletableFuture<Void> turn = new CompletableFuture<>();
        CompletableFuture<Void> save = turn.thenCompose(begun -> capture()).thenCompose(this::store);
        lastSave = save;
        nextSave = save;
        client.manualSaves().saving(scope, save);
        previous.whenComplete((done, failure) -> {
            nextSave = null;
            turn.complete(null);
        });
        return save.copy();
    }

    /** Writes a last save, and refuses further operations and saves. Call it when the player logs out. */
    public CompletableFuture<Void> close() {
        if (closing == null) {
            closing = save();
        }
        return closing.copy();
    }

    private SiloMeshException closedError() {
        return SiloMeshException.refused("SCOPE_CLOSED", "the session of " + scope + " has been closed");
    }

    private void start(CompletableFuture<Void> turn) {
        if (deferred == null) {
            running++;
            turn.complete(null);
        } else {
            deferred.add(() -> start(turn));
        }
    }

    private CompletableFuture<Void> load(Save<S> save) {
        if (save.mark() == null) {
            handler.apply(save.state());
            return CompletableFuture.completedFuture(null);
        }
        Map<String, Object> loaded = Json.fields("scope", scope, "mark", save.mark());
        return client.call("checkpoints.reconcile", loaded).thenAccept(result -> {
            handler.apply(save.state());
            for (Map<String, Object> each : Json.objects(result.get("corrections"))) {
                Item item = Item.fromJson(each.get("item"));
                handler.correct(new Correction((String) each.get("by"), item, Json.exactQuantity(each, "amount")));
            }
        });
    }

    /** No operation runs between the mark and the snapshot, so the snapshot holds exactly those before the mark. */
    private CompletableFuture<Save<S>> capture() {
        deferred = new ArrayList<>();
        idle = running == 0 ? CompletableFuture.completedFuture(null) : new CompletableFuture<>();
        return idle.thenCompose(ended -> doubt == null ? exactMark() : CompletableFuture.<String>failedFuture(doubt))
                .thenApply(exact -> new Save<>(handler.snapshot(), exact))
                .whenComplete((save, failure) -> {
                    List<Runnable> waiting = deferred;
                    deferred = null;
                    idle = null;
                    waiting.forEach(Runnable::run);
                });
    }

    /** The last mark is still exact if no write has followed it, and the save then needs no node. */
    private CompletableFuture<String> exactMark() {
        if (mark != null && client.manualSaves().isUnchanged(scope)) {
            return CompletableFuture.completedFuture(mark);
        }
        mark = null;
        client.manualSaves().marking(scope);
        return client.call("checkpoints.begin", Map.of("scope", scope))
                .thenApply(result -> mark = (String) result.get("mark"));
    }

    private CompletableFuture<Void> store(Save<S> save) {
        return Workers.detached("save", client.game(), () -> {
                    handler.write(save);
                    return save.mark();
                })
                // The save is stored either way. A commit only frees earlier operations, so nobody waits for it.
                .thenAccept(stored -> {
                    if (!stored.equals(committed)) {
                        committed = stored;
                        client.call("checkpoints.commit", Map.of("mark", stored));
                    }
                });
    }
}
