package silomesh;

import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.Objects;

/**
 * The settings of a {@link SyncProvider}. {@link SiloMeshClient#connectWith} and {@link InMemorySyncProvider} apply the
 * identity, the consistency and the batch size. The others belong to the node, which gets them from
 * {@link #nodeSettings} or from its own {@code config.json}.
 *
 * @param clusterId the name of the cluster, which {@code localServer} must have too
 * @param localServer who this server is, and where other nodes reach it; an empty hostname leaves that to the node
 * @param backendType what carries the data
 * @param defaultConsistency the level that the writes of the provider wait for, except {@code incrementCounter}
 * @param eventRetention how long published events are kept
 * @param maxBatchSize the most events in one {@code publishBatch}, from 1 to 1,000
 * @param syncInterval the time between two comparisons of the nodes' data
 * @param enableCompression whether large messages between nodes are compressed
 */
public record SyncConfig(
        String clusterId,
        ServerIdentity localServer,
        SyncBackendType backendType,
        ConsistencyLevel defaultConsistency,
        Duration eventRetention,
        int maxBatchSize,
        Duration syncInterval,
        boolean enableCompression) {
    static final int LARGEST_BATCH = 1_000;

    /** Refuses nulls and impossible values. */
    public SyncConfig {
        Objects.requireNonNull(backendType, "backendType");
        Objects.requireNonNull(defaultConsistency, "defaultConsistency");
        if (!clusterId.equals(localServer.clusterId())) {
            throw new IllegalArgumentException("localServer is of " + localServer.clusterId() + ", not " + clusterId);
        }
        if (maxBatchSize < 1 || maxBatchSize > LARGEST_BATCH) {
            throw new IllegalArgumentException("maxBatchSize: 1 to 1,000 expected, not " + maxBatchSize);
        }
        if (eventRetention.toMillis() <= 0 || syncInterval.toMillis() <= 0) {
            throw new IllegalArgumentException("eventRetention and syncInterval must be a millisecond or longer");
        }
    }

    /** The defaults of the node. */
    public static SyncConfig of(ServerIdentity localServer, SyncBackendType backendType) {
        return new SyncConfig(localServer.clusterId(), localServer, backendType, ConsistencyLevel.EVENTUAL,
                Duration.ofHours(1), LARGEST_BATCH, Duration.ofSeconds(1), true);
    }

    /** The defaults to pass to {@link EmbeddedNode#start(java.nio.file.Path, String, Map)}. They need {@code MESH}. */
    public Map<String, String> nodeSettings() {
        if (backendType != SyncBackendType.MESH) {
            String message = "an embedded node has only MESH. MEMORY needs no node, and for REDIS or DATABASE run one";
            throw SiloMeshException.refused("CONFIG_INVALID", message + " with `silo-mesh up`");
        }
        Map<String, String> settings = new HashMap<>(Map.of(
                "server", localServer.serverId(),
                "cluster", clusterId,
                "retention_ms", Long.toString(eventRetention.toMillis()),
                "sync_interval_ms", Long.toString(syncInterval.toMillis()),
                "compression", Boolean.toString(enableCompression)));
        String host = localServer.hostname();
        if (host != null && !host.isEmpty()) {
            settings.put("listen", (host.contains(":") ? "[" + host + "]" : host) + ":" + localServer.port());
        }
        return settings;
    }

    static SiloMeshException batchTooLarge(int size, int most) {
        return SiloMeshException.refused("INVALID_ARGUMENT", size + " events, and a batch may have " + most);
    }
}
