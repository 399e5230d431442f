package silomesh;

import java.lang.System.Logger.Level;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;

/**
 * Sends a game's table to the node, which decides what to adopt, to remove and to keep, and replays the node's changes. A node
 * that has restarted gets the table again. All but {@link #close} and {@link #throughNode} run on the game's executor.
 *
 * @param <T> the kind of entity
 */
final class TableMirror<T extends Entity> {
    private static final int PAGE_SIZE = 64;
    private static final int MOST_LOGGED = 5;

    /** The node's registry for one sending of the table. */
    private static final class Opening {
        final String id = UUID.randomUUID().toString();
        CompletableFuture<Void> sent;
        long applied;
    }

    private final SiloMeshClient client;
    private final Entities<T> entities;
    private final SyncAwareRegistry.Table<T> table;
    private final RegistryOptions<T> options;
    /** What the table has accepted, which it need not hear again after a restart of the node. */
    private final Map<UUID, T> accepted = new HashMap<>();
    /** The kept rows that the game has been told of, each until it is registered or removed. */
    private final Set<UUID> reported = new HashSet<>();
    /** The latest change of each row at which the table has thrown, until it takes that. A removal is empty. */
    private final Map<UUID, Optional<T>> undelivered = new LinkedHashMap<>();
    private volatile Opening opening;
    private volatile boolean isClosed;

    TableMirror(SiloMeshClient client, Entities<T> entities, SyncAwareRegistry.Table<T> table, RegistryOptions<T> options) {
        this.client = client;
        this.entities = entities;
        this.table = table;
        this.options = options;
    }

    /** Completes when the table has all that the node knows. Only one call may be under way. */
    CompletableFuture<?> catchUp() {
        List<UUID> failed = List.copyOf(undelivered.keySet());
        return whileOpen(this::replay).thenRun(() -> failed.forEach(this::deliverAgain));
    }

    boolean isKept(UUID id) {
        return reported.contains(id);
    }

    /** Makes a call with the id of the node's registry if that may have refused the row, and otherwise with null. */
    <R> CompletableFuture<R> throughNode(Function<String, CompletableFuture<R>> call) {
        if (options.table == null) {
            return call.apply(null);
        }
        return CompletableFuture.completedFuture(null)
                .thenComposeAsync(turn -> whileOpen(current -> call.apply(current.id)), client.game());
    }

    void close() {
        isClosed = true;
        Opening last = opening;
        if (last != null) {
            client.call("registries.close", Map.of("registry", last.id));
        }
    }

    /** Queues a call behind the table, and repeats both if the node has forgotten it. */
    private <R> CompletableFuture<R> whileOpen(Function<Opening, CompletableFuture<R>> call) {
        if (isClosed) {
            return CompletableFuture.failedFuture(SiloMeshException.refused("NOT_RUNNING", "the registry was closed"));
        }
        if (opening == null || opening.sent.isCompletedExceptionally()) {
            // The node works out anew what the table lacks.
            undelivered.clear();
            Opening next = new Opening();
            next.sent = CompletableFuture.completedFuture(next.id).thenCompose(this::sendTable);
            opening = next;
        }
        Opening current = opening;
        return call.apply(current).exceptionallyCompose(failure -> current.sent.thenCompose(sent -> {
            if (!SiloMeshException.hasCode(failure, "CURSOR_TOO_OLD")) {
                return CompletableFuture.failedFuture(failure);
            }
            if (opening == current) {
                opening = null;
            }
            return whileOpen(call);
        }));
    }

    private CompletableFuture<Void> sendTable(String registry) {
        Map<UUID, Map<String, Object>> byId = new LinkedHashMap<>();
        table.ids().forEach(id -> byId.put(id, Map.of("id", id.toString())));
        if (options.rows != null) {
            options.rows.get().forEach(row -> byId.put(row.id(), entities.rowOf(row)));
        }
        List<Map<String, Object>> rows = List.copyOf(byId.values());
        List<CompletableFuture<?>> pages = new ArrayList<>();
        for (int from = 0; from == 0 || from < rows.size(); from += PAGE_SIZE) {
            pages.add(client.call("registries.open", Json.fields(
                    "registry", registry,
                    "kind", entities.name() + "s",
                    "rows", rows.subList(from, Math.min(rows.size(), from + PAGE_SIZE)),
                    "total", rows.size(),
                    "adopt", options.table,
                    "worlds", options.worlds,
                    "discardUnknown", options.discardsUnknown)));
        }
        return CompletableFuture.allOf(pages.toArray(CompletableFuture<?>[]::new));
    }

    private CompletableFuture<Void> replay(Opening current) {
        return client.call("registries.changes", Map.of("registry", current.id, "after", current.applied)).thenCompose(page -> {
            for (Map<String, Object> change : Json.objects(page.get("changes"))) {
                apply(change);
                current.applied++;
            }
            return Boolean.TRUE.equals(page.get("caughtUp")) ? CompletableFuture.completedFuture(null) : replay(current);
        });
    }

    private void apply(Map<String, Object> change) {
        UUID id = UUID.fromString((String) change.get("id"));
        if (change.containsKey("kept")) {
            undelivered.remove(id);
            SiloMeshException error = change.containsKey("error") ? SiloMeshException.fromJson(change.get("error")) : null;
            report(new KeptRow(id, Json.constant(KeptRow.Reason.class, change.get("kept")), error));
        } else {
            entities.entityOf(change).ifPresentOrElse(this::register, () -> unregister(id));
        }
    }

    private void register(T entity) {
        reported.remove(entity.id());
        if (undelivered.containsKey(entity.id()) || !entity.equals(accepted.get(entity.id()))) {
            deliver(entity.id(), Optional.of(entity));
        }
    }

    private void unregister(UUID id) {
        reported.remove(id);
        deliver(id, Optional.empty());
    }

    private void deliverAgain(UUID id) {
        if (undelivered.containsKey(id)) {
            deliver(id, undelivered.get(id));
        }
    }

    private void deliver(UUID id, Optional<T> row) {
        if (isClosed) {
            return;
        }
        try {
            row.ifPresentOrElse(table::register, () -> table.unregister(id));
            accepted.compute(id, (same, before) -> row.orElse(null));
            undelivered.remove(id);
        } catch (RuntimeException | Error failure) {
            Level level = undelivered.put(id, row) == null ? Level.ERROR : Level.DEBUG;
            Workers.LOG.log(level, "the table has failed at the " + entities.name() + " " + id + ", and gets it again later", failure);
        }
    }

    private void report(KeptRow row) {
        if (isClosed || !reported.add(row.id())) {
            return;
        }
        if (options.onKept != null) {
            GameThread.run(() -> options.onKept.accept(row));
            return;
        }
        String why = row.error() == null ? "see adopt and discardUnknown of RegistryOptions" : row.error().getMessage();
        Workers.LOG.log(reported.size() <= MOST_LOGGED ? Level.WARNING : Level.DEBUG, "the table keeps the " + entities.name()
                + " " + row.id() + ", which this mesh does not have (" + why + "). RegistryOptions.onKept lists all such rows");
    }
}
