package silomesh;

import java.io.IOException;
import java.lang.System.Logger.Level;
import java.net.ConnectException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;

/**
 * An ordered queue of calls under one client name. Its thread sends one request at a time, and repeats that request
 * with the same number and bytes until the node answers, so every call takes effect once.
 */
final class Lane {
    /** The node's limits on a request. */
    private static final int MOST_OPERATIONS = 4_096;
    private static final int MOST_BYTES = 4 * 1024 * 1024;
    /** No character takes more than three bytes, so this many always fit. */
    private static final int MOST_CHARACTERS = MOST_BYTES / 4;
    /** Calls that may wait while the node is away. Further ones are refused at once. */
    private static final int MOST_WAITING = 65_536;
    /** How long calls wait for a flush that the game does not make. */
    private static final long LINGER_NANOS = TimeUnit.MILLISECONDS.toNanos(50);
    private static final String RECONCILE = "{\"op\":\"checkpoints.reconcile\"";
    private static final long UNKNOWN = -1;

    private record Call<T>(String operation, Function<Map<String, Object>, T> decode, CompletableFuture<T> future) {
        void complete(Map<String, Object> result) {
            if (result.containsKey("error")) {
                future.completeExceptionally(SiloMeshException.fromJson(result.get("error")));
                return;
            }
            try {
                future.complete(decode.apply(result));
            } catch (RuntimeException unreadable) {
                future.completeExceptionally(unreadable);
            }
        }
    }

    private final String name;
    private final Transport transport;
    private final Executor game;
    private final Thread thread;

    private final ArrayDeque<Call<?>> waiting = new ArrayDeque<>();
    /** How many of the waiting calls have been flushed. */
    private int flushed;
    private long lingerEndNanos;
    private boolean isEnding;
    private CompletableFuture<?> newest = CompletableFuture.completedFuture(null);
    private CompletableFuture<Void> gate = CompletableFuture.completedFuture(null);

    /** The number of the last request. Only the lane's thread uses it. */
    private long sequence = UNKNOWN;

    Lane(String name, Transport transport, Executor game) {
        this.name = name;
        this.transport = transport;
        this.game = game;
        this.thread = Threads.start(name, this::run);
    }

    synchronized <T> CompletableFuture<T> enqueue(String operation, Function<Map<String, Object>, T> decode) {
        if (isEnding) {
            return CompletableFuture.failedFuture(SiloMeshClient.notConnected());
        }
        if (waiting.size() >= MOST_WAITING) {
            String message = MOST_WAITING + " calls are waiting for the node";
            return CompletableFuture.failedFuture(new SiloMeshException("OVERLOADED", message, true, false));
        }
        if (waiting.size() == flushed) {
            lingerEndNanos = System.nanoTime() + LINGER_NANOS;
            notifyAll();
        }
        Call<T> call = new Call<>(operation, decode, new CompletableFuture<>());
        waiting.add(call);
        newest = call.future();
        return call.future();
    }

    synchronized void flush() {
        flushed = waiting.size();
        notifyAll();
    }

    /** Flushes, and returns a future that completes when all calls so far have ended in any way. */
    synchronized CompletableFuture<?> drained() {
        flush();
        return newest.handle((result, failure) -> null);
    }

    /** Holds back further requests until the future completes. */
    synchronized void sendAfter(CompletableFuture<Void> condition) {
        gate = CompletableFuture.allOf(gate, condition);
    }

    /** Refuses further calls, and sends those that are waiting. */
    synchronized void end() {
        isEnding = true;
        flush();
    }

    /** Waits until the lane has ended, and after the timeout gives up the calls that are left. */
    void awaitEnd(long timeoutMs) throws InterruptedException {
        try {
            thread.join(timeoutMs);
        } finally {
            thread.interrupt();
        }
    }

    private void run() {
        try {
            for (List<Call<?>> calls = next(); !calls.isEmpty(); calls = next()) {
                send(calls);
            }
        } catch (InterruptedException closed) {
            List<Call<?>> unsent;
            synchronized (this) {
                unsent = List.copyOf(waiting);
                waiting.clear();
            }
            fail(unsent, SiloMeshClient.notConnected());
        }
    }

    /** Waits for the calls of the next request. The list is empty once the lane has ended. */
    private synchronized List<Call<?>> next() throws InterruptedException {
        while (flushed == 0 && !isEnding) {
            long leftNanos = lingerEndNanos - System.nanoTime();
            if (waiting.isEmpty()) {
                wait();
            } else if (leftNanos > 0) {
                TimeUnit.NANOSECONDS.timedWait(this, leftNanos);
            } else {
                flushed = waiting.size();
            }
        }
        List<Call<?>> calls = new ArrayList<>();
        long characters = 0;
        while (flushed > 0 && calls.size() < MOST_OPERATIONS) {
            String operation = waiting.element().operation();
            characters += operation.length() + 1;
            if (characters > MOST_CHARACTERS && !calls.isEmpty()) {
                break;
            }
            calls.add(waiting.remove());
            flushed--;
            // The node takes no write after a reconciliation in the same request.
            if (operation.startsWith(RECONCILE)) {
                break;
            }
        }
        return calls;
    }

    private void send(List<Call<?>> calls) throws InterruptedException {
        boolean mayHaveArrived = false;
        try {
            awaitGate();
            for (int failures = 0; ; Transport.pause(failures++)) {
                boolean isPosting = false;
                try {
                    if (sequence == UNKNOWN) {
                        sequence = (Long) transport.get("/v1/client", Map.of("name", name)).get("sequence");
                    }
                    isPosting = true;
                    List<Map<String, Object>> results = Json.objects(transport.post(bodyOf(calls)).get("results"));
                    sequence++;
                    game.execute(() -> {
                        for (int index = 0; index < calls.size(); index++) {
                            calls.get(index).complete(results.get(index));
                        }
                    });
                    return;
                } catch (IOException away) {
                    mayHaveArrived |= isPosting && !(away instanceof ConnectException);
                    if (failures == 3) {
                        Threads.LOG.log(Level.WARNING, "{0} waits for its silo-mesh node: {1}", name, away);
                    }
                } catch (SiloMeshException refusal) {
                    sequence = UNKNOWN;
                    // The node has forgotten this client, or a request of its previous process arrived late. Calls that
                    // have certainly not been applied can simply take the next number.
                    if (mayHaveArrived || !refusal.code().startsWith("SEQUENCE_")) {
                        fail(calls, mayHaveArrived ? SiloMeshException.unknownOutcome(refusal.getMessage()) : refusal);
                        return;
                    }
                }
            }
        } catch (InterruptedException closed) {
            String message = "the client was closed before the node answered";
            fail(calls, mayHaveArrived ? SiloMeshException.unknownOutcome(message) : SiloMeshClient.notConnected());
            throw closed;
        }
    }

    private byte[] bodyOf(List<Call<?>> calls) {
        StringBuilder body = new StringBuilder(calls.size() * 160);
        body.append("{\"client\":").append(Json.write(name)).append(",\"sequence\":").append(sequence + 1);
        String separator = ",\"operations\":[";
        for (Call<?> call : calls) {
            body.append(separator).append(call.operation());
            separator = ",";
        }
        byte[] bytes = body.append("]}").toString().getBytes(StandardCharsets.UTF_8);
        if (bytes.length > MOST_BYTES) {
            throw SiloMeshException.refused("TOO_LARGE", "one call has more than " + MOST_BYTES + " bytes");
        }
        return bytes;
    }

    private void awaitGate() throws InterruptedException {
        CompletableFuture<Void> condition;
        synchronized (this) {
            condition = gate;
        }
        try {
            condition.get();
        } catch (ExecutionException failed) {
            // Whoever set the condition reports its failure.
        }
    }

    private void fail(List<Call<?>> calls, SiloMeshException failure) {
        game.execute(() -> calls.forEach(call -> call.future().completeExceptionally(failure)));
    }
}
