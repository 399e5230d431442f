package silomesh;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;

/**
 * The anchors or the transfers of the mesh. A change needs a majority of the voting servers, and otherwise fails with
 * {@code NO_QUORUM}.
 *
 * @param <T> the kind of entity
 */
public final class Entities<T extends Entity> {
    private static final int PAGE_SIZE = 256;

    private final SiloMeshClient client;
    private final String name;
    private final Function<T, Map<String, Object>> encode;
    private final Function<Map<String, Object>, T> decode;
    /** The fields that an update cannot change. */
    private final Set<String> fixed;

    private Entities(
            SiloMeshClient client,
            String name,
            Function<T, Map<String, Object>> encode,
            Function<Map<String, Object>, T> decode,
            Set<String> fixed) {
        this.client = client;
        this.name = name;
        this.encode = encode;
        this.decode = decode;
        this.fixed = fixed;
    }

    static Entities<Anchor> anchors(SiloMeshClient client) {
        return new Entities<>(client, "anchor", Anchor::toJson, Anchor::fromJson, Set.of());
    }

    static Entities<Transfer> transfers(SiloMeshClient client) {
        return new Entities<>(client, "transfer", Transfer::toJson, Transfer::fromJson, Set.of("from", "to"));
    }

    static Entities<ContainerTransfer> containerTransfers(SiloMeshClient client) {
        Set<String> fixed = Set.of("anchor", "world", "position");
        return new Entities<>(
                client, "containerTransfer", ContainerTransfer::toJson, ContainerTransfer::fromJson, fixed);
    }

    /** Creates an entity. A repeat changes nothing, and other content under the same id fails with {@code CONFLICT}. */
    public CompletableFuture<T> create(T entity) {
        return create(entity, null);
    }

    /**
     * Replaces the version of an entity that this one was made from. It fails with {@code CONFLICT} if another server
     * has changed it since, and with {@code INVALID_ARGUMENT} if it differs in a field that cannot change.
     */
    public CompletableFuture<T> update(T entity) {
        return get(entity.id()).thenCompose(stored -> replace(stored.orElse(entity), entity, entity.version()));
    }

    /** Deletes an entity. It fails with {@code NOT_FOUND}, or with {@code CONFLICT} for an anchor with transfers. */
    public CompletableFuture<Void> delete(UUID id) {
        return delete(id, false, null);
    }

    /** Deletes an anchor together with its transfers of both kinds. For a transfer, it is the same as {@link #delete}. */
    public CompletableFuture<Void> deleteWithTransfers(UUID id) {
        return delete(id, true, null);
    }

    /** Reads an entity from this server's copy. */
    public CompletableFuture<Optional<T>> get(UUID id) {
        return call("get", id, Json.fields()).thenApply(this::entityOf);
    }

    /** Reads all entities from this server's copy. */
    public CompletableFuture<List<T>> list() {
        return list(false, null, new ArrayList<>());
    }

    /** Reads all entities once this server's copy is known to be current. */
    CompletableFuture<List<T>> listCurrent() {
        return list(true, null, new ArrayList<>());
    }

    /** {@code registry} is the id of one at the node, or null. */
    CompletableFuture<T> create(T entity, String registry) {
        Map<String, Object> fields = encode.apply(entity);
        fields.putAll(Json.fields("registry", registry));
        return call("create", entity.id(), fields).thenApply(result -> entityOf(result).orElseThrow());
    }

    CompletableFuture<Void> delete(UUID id, boolean withTransfers, String registry) {
        Boolean cascade = withTransfers && name.equals("anchor") ? true : null;
        return call("delete", id, Json.fields("cascade", cascade, "registry", registry)).thenApply(result -> null);
    }

    Map<String, Object> rowOf(T entity) {
        Map<String, Object> row = encode.apply(entity);
        row.put("id", entity.id().toString());
        return row;
    }

    CompletableFuture<T> replace(T stored, T entity, long expectedVersion) {
        Map<String, Object> fields = encode.apply(entity);
        Map<String, Object> before = encode.apply(stored);
        for (String field : fixed) {
            if (!fields.remove(field).equals(before.get(field))) {
                String message = "the " + field + " of a transfer cannot change; delete it and create another";
                return CompletableFuture.failedFuture(SiloMeshException.refused("INVALID_ARGUMENT", message));
            }
        }
        fields.put("expectedVersion", expectedVersion);
        return call("update", entity.id(), fields).thenApply(result -> entityOf(result).orElseThrow());
    }

    /** The {@code entityType} of their events. */
    String name() {
        return name;
    }

    private CompletableFuture<List<T>> list(boolean isCurrent, String after, List<T> found) {
        Map<String, Object> query = Json.fields("limit", PAGE_SIZE, "after", after, "linearizable", isCurrent);
        return client.call(name + "s.list", query).thenCompose(page -> {
            Json.objects(page.get("entries")).forEach(entry -> found.add(decode.apply(entry)));
            String next = (String) page.get("next");
            return next == null ? CompletableFuture.completedFuture(found) : list(false, next, found);
        });
    }

    private CompletableFuture<Map<String, Object>> call(String verb, UUID id, Map<String, Object> fields) {
        fields.put("id", id.toString());
        return client.call(name + "s." + verb, fields);
    }

    Optional<T> entityOf(Map<String, Object> result) {
        return Optional.ofNullable(result.get("entity")).map(Json::object).map(decode);
    }
}
