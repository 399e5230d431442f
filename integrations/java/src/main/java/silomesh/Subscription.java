package silomesh;

import java.io.IOException;
import java.lang.System.Logger.Level;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;

/** Follows the events of the mesh by long poll, and resumes at its cursor when the node has restarted. */
public final class Subscription implements AutoCloseable {
    /** The cursor with which a listener that has saved none gets all published events that are still retained. */
    public static final String OLDEST = "oldest";

    private final Transport transport;
    private final Executor game;
    private final String types;
    private final Consumer<MeshEvent> listener;
    private final CompletableFuture<Void> started = new CompletableFuture<>();
    private volatile String cursor;
    private volatile boolean isClosed;

    Subscription(Transport transport, Executor game, List<String> types, String cursor, Consumer<MeshEvent> listener) {
        this.transport = transport;
        this.game = game;
        this.types = String.join(",", types);
        this.cursor = cursor;
        this.listener = listener;
    }

    /**
     * The place after the events that the listener has handled, or null before the node's first answer. Save it with
     * the data that the events change, and pass it to {@link SiloMeshClient#listen} after a restart.
     */
    public String cursor() {
        return cursor;
    }

    /** Ends the subscription. When called on the game's executor, no event follows. */
    @Override
    public void close() {
        isClosed = true;
        started.complete(null);
    }

    boolean isClosed() {
        return isClosed;
    }

    /** Returns a future that completes once the subscription has its place in the feed. */
    CompletableFuture<Void> start(Workers workers) {
        if (cursor != null) {
            started.complete(null);
        }
        workers.start("events", () -> {
            try {
                poll();
            } catch (InterruptedException closed) {
                // The client is closing.
            } catch (RuntimeException failure) {
                Workers.LOG.log(Level.ERROR, "the subscription to " + types + " has ended", failure);
            } finally {
                close();
            }
        });
        return started;
    }

    private void poll() throws InterruptedException {
        boolean hasGap = false;
        for (int failures = 0; !isClosed; ) {
            try {
                Map<String, Object> query = Json.fields("types", types, "limit", 256, "cursor", hasGap ? null : cursor);
                Map<String, Object> page = transport.get("/v1/events", query);
                started.complete(null);
                List<MeshEvent> events = new ArrayList<>(hasGap ? List.of(gap()) : List.of());
                Json.objects(page.get("events")).forEach(fields -> events.add(new MeshEvent(fields)));
                deliver(events, (String) page.get("cursor"));
                hasGap = false;
                failures = 0;
            } catch (IOException away) {
                Transport.pause(failures++);
            } catch (SiloMeshException refusal) {
                switch (refusal.code()) {
                    case "CURSOR_TOO_OLD" -> hasGap = true;
                    case "UNAUTHENTICATED" -> Transport.pause(failures++);
                    default -> throw refusal;
                }
            }
        }
    }

    /** Waits until the game has handled the events, so that a slow game makes no queue grow here. */
    private void deliver(List<MeshEvent> events, String next) throws InterruptedException {
        CountDownLatch handled = new CountDownLatch(1);
        game.execute(() -> {
            try {
                events.forEach(this::handle);
                if (!isClosed) {
                    cursor = next;
                }
            } finally {
                handled.countDown();
            }
        });
        while (!isClosed && !handled.await(1, TimeUnit.SECONDS)) {
            // A game that has stopped ticking must not keep this thread after the subscription is closed.
        }
    }

    private void handle(MeshEvent event) {
        try {
            if (!isClosed) {
                listener.accept(event);
            }
        } catch (RuntimeException | Error failure) {
            Workers.LOG.log(Level.ERROR, "a listener failed on event " + event.eventId(), failure);
        }
    }

    private static MeshEvent gap() {
        return new MeshEvent(Json.fields(
                "eventId", UUID.randomUUID().toString(),
                "type", SyncEventType.STORAGE_SYNC_FULL.name(),
                "entityType", "server",
                "entityId", "",
                "origin", "",
                "timestampMs", System.currentTimeMillis(),
                "vectorClock", Map.of(),
                "payload", ""));
    }
}
