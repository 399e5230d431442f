package silomesh;

import java.io.IOException;
import java.lang.System.Logger.Level;
import java.net.ConnectException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;

/**
 * An ordered queue of calls under one client name. Its thread sends one request at a time, and repeats that request
 * with the same number and bytes until the node answers, so every call takes effect once. The node defers a take that
 * has to wait, with the later calls of the same player, and those go to the front of the next request.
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
    /** How long takes may hold up a request, which is enough for a loan within one data centre. */
    private static final long DEFER_AFTER_MS = 20;
    /** How long a deferred call waits for the game's next flush. */
    private static final long ASK_AGAIN_NANOS = TimeUnit.MILLISECONDS.toNanos(20);
    private static final long UNKNOWN = -1;

    /** Gets the outcome of a call on the game's thread: its result, or else its failure. */
    interface Receiver {
        /** Runs for all calls of a session in a request before any of them completes, and must not call into the game. */
        default void book(Map<String, Object> result, SiloMeshException failure) {}

        void complete(Map<String, Object> result, SiloMeshException failure);
    }

    /** Without a session, the outcome goes to the client's executor. */
    private record Call(String operation, SessionThread session, Receiver receiver, CompletableFuture<Void> done) {}

    private final String name;
    private final String instance;
    private final Transport transport;
    private final GameThread game;
    private final Thread thread;

    private final ArrayDeque<Call> waiting = new ArrayDeque<>();
    /** How many of the waiting calls have been flushed. */
    private int flushed;
    private long lingerEndNanos;
    private boolean isEnding;
    /** Completes when all calls so far have. */
    private CompletableFuture<Void> all = CompletableFuture.completedFuture(null);
    private CompletableFuture<Void> gate = CompletableFuture.completedFuture(null);
    private volatile boolean isFenced;
    private volatile CloseReport givenUp = new CloseReport(List.of(), List.of());

    /** The number of the last request. Only the lane's thread uses it. */
    private long sequence;
    /** Whether an attempt of the present request may have reached the node. */
    private boolean mayHaveArrived;

    /** The instance has claimed the name, and was told the number of its last request. */
    Lane(String name, String instance, long sequence, Transport transport, GameThread game, Workers workers) {
        this.name = name;
        this.instance = instance;
        this.sequence = sequence;
        this.transport = transport;
        this.game = game;
        this.thread = workers.start(name, this::run);
    }

    /** Returns the reason if the call is refused, in which case the receiver hears nothing. */
    synchronized SiloMeshException enqueue(String operation, SessionThread session, Receiver receiver) {
        if (isEnding) {
            return SiloMeshClient.notConnected();
        }
        if (waiting.size() >= MOST_WAITING) {
            return new SiloMeshException("OVERLOADED", MOST_WAITING + " calls are waiting for the node", true, false);
        }
        if (waiting.size() == flushed) {
            lingerEndNanos = System.nanoTime() + LINGER_NANOS;
            notifyAll();
        }
        CompletableFuture<Void> done = new CompletableFuture<>();
        all = all.isDone() ? done : CompletableFuture.allOf(all, done);
        waiting.add(new Call(operation, session, receiver, done));
        return null;
    }

    synchronized void flush() {
        flushed = waiting.size();
        notifyAll();
    }

    /** Flushes, and returns a future that completes when all calls so far have ended in any way. */
    synchronized CompletableFuture<?> drained() {
        flush();
        return all.copy();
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

    /** Whether the node has said that a newer client has this name. */
    boolean isFenced() {
        return isFenced;
    }

    Thread thread() {
        return thread;
    }

    /** The calls that were left when the lane's thread was stopped. */
    CloseReport givenUp() {
        return givenUp;
    }

    private void run() {
        List<Call> calls = List.of();
        try {
            while (!(calls = next()).isEmpty()) {
                send(calls);
                calls = List.of();
            }
        } catch (InterruptedException closed) {
            List<Call> unknown = mayHaveArrived ? calls : List.of();
            List<Call> unsent = new ArrayList<>(mayHaveArrived ? List.of() : calls);
            synchronized (this) {
                isEnding = true;
                unsent.addAll(waiting);
                waiting.clear();
            }
            givenUp = new CloseReport(operationsOf(unknown), operationsOf(unsent));
            deliver(unknown, null, SiloMeshException.unknownOutcome("the client was closed before the node answered"));
            deliver(unsent, null, SiloMeshClient.notConnected());
        }
    }

    /** Waits for the calls of the next request. The list is empty once the lane has ended. */
    private synchronized List<Call> next() throws InterruptedException {
        while (flushed == 0 && !(isEnding && waiting.isEmpty())) {
            long leftNanos = lingerEndNanos - System.nanoTime();
            if (waiting.isEmpty()) {
                wait();
            } else if (leftNanos > 0) {
                TimeUnit.NANOSECONDS.timedWait(this, leftNanos);
            } else {
                flushed = waiting.size();
            }
        }
        List<Call> calls = new ArrayList<>();
        long characters = 0;
        while (flushed > 0 && calls.size() < MOST_OPERATIONS) {
            String operation = waiting.element().operation();
            characters += operation.length() + 1;
            if (characters > MOST_CHARACTERS && !calls.isEmpty()) {
                break;
            }
            calls.add(waiting.remove());
            flushed--;
        }
        return calls;
    }

    private void send(List<Call> calls) throws InterruptedException {
        mayHaveArrived = false;
        awaitGate();
        for (int failures = 0; ; Transport.pause(failures++)) {
            boolean isPosting = false;
            try {
                if (sequence == UNKNOWN) {
                    sequence = (Long) transport.get("/v1/client", Map.of("name", name)).get("sequence");
                }
                isPosting = true;
                Map<String, Object> answer = transport.post("/v1/operations", bodyOf(calls));
                List<Map<String, Object>> results = Json.objects(answer.get("results")).subList(0, calls.size());
                sequence++;
                deliverOrDefer(calls, results);
                return;
            } catch (IOException away) {
                mayHaveArrived |= isPosting && !(away instanceof ConnectException);
                warn(failures, away);
            } catch (SiloMeshException refusal) {
                // The operator is changing the token. The same bytes are still good once the file has the new one.
                if (refusal.code().equals("UNAUTHENTICATED")) {
                    warn(failures, refusal);
                    continue;
                }
                isFenced |= refusal.code().equals("INSTANCE_FENCED");
                sequence = UNKNOWN;
                // The node has forgotten this client. Calls that have certainly not been applied take the next number.
                if (mayHaveArrived || !refusal.code().startsWith("SEQUENCE_")) {
                    SiloMeshException unknown = SiloMeshException.unknownOutcome(refusal.getMessage());
                    deliver(calls, null, mayHaveArrived ? unknown : refusal);
                    return;
                }
            } catch (RuntimeException unreadable) {
                sequence = UNKNOWN;
                deliver(calls, null, SiloMeshException.unknownOutcome("the answer is unreadable: " + unreadable));
                return;
            }
        }
    }

    private void deliverOrDefer(List<Call> calls, List<Map<String, Object>> results) {
        List<Call> answered = new ArrayList<>();
        List<Call> deferred = new ArrayList<>();
        for (int index = 0; index < calls.size(); index++) {
            (results.get(index).containsKey("deferred") ? deferred : answered).add(calls.get(index));
        }
        deliver(answered, results.stream().filter(result -> !result.containsKey("deferred")).toList(), null);
        if (!deferred.isEmpty()) {
            sendAgain(deferred);
        }
    }

    private synchronized void sendAgain(List<Call> deferred) {
        for (int index = deferred.size() - 1; index >= 0; index--) {
            waiting.addFirst(deferred.get(index));
        }
        // Calls that are due take the deferred ones along.
        flushed += flushed > 0 ? deferred.size() : 0;
        lingerEndNanos = System.nanoTime() + ASK_AGAIN_NANOS;
    }

    private void warn(int failures, Exception cause) {
        if (failures == 3) {
            Workers.LOG.log(Level.WARNING, "{0} waits for its silo-mesh node: {1}", name, cause);
        }
    }

    private byte[] bodyOf(List<Call> calls) {
        StringBuilder body = new StringBuilder(calls.size() * 160);
        body.append("{\"client\":").append(Json.write(name)).append(",\"sequence\":").append(sequence + 1);
        body.append(",\"instance\":").append(Json.write(instance));
        body.append(",\"deferAfterMs\":").append(DEFER_AFTER_MS);
        String separator = ",\"operations\":[";
        for (Call call : calls) {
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

    /**
     * The positions of a request's results are in no particular order after a crash of the node, so a session has to
     * book all of them before the game can save.
     */
    private void deliver(List<Call> calls, List<Map<String, Object>> results, SiloMeshException ofAll) {
        Map<SessionThread, List<Runnable>> bookings = new LinkedHashMap<>();
        List<Runnable> completions = new ArrayList<>();
        for (int index = 0; index < calls.size(); index++) {
            Call call = calls.get(index);
            Map<String, Object> result = ofAll == null ? results.get(index) : Map.of();
            Object error = result.get("error");
            SiloMeshException failure = error == null ? ofAll : SiloMeshException.fromJson(error);
            bookings.computeIfAbsent(call.session(), session -> new ArrayList<>())
                    .add(() -> call.receiver().book(result, failure));
            completions.add(() -> {
                try {
                    call.receiver().complete(result, failure);
                } finally {
                    call.done().complete(null);
                }
            });
        }
        Set<GameThread> threads = new LinkedHashSet<>();
        bookings.forEach((session, all) -> threads.add(queue(session, () -> all.forEach(GameThread::run))));
        // The completions stay separate tasks, so that one which closes the client cannot reorder the others.
        for (int index = 0; index < calls.size(); index++) {
            threads.add(queue(calls.get(index).session(), completions.get(index)));
        }
        threads.forEach(GameThread::offer);
    }

    private GameThread queue(SessionThread session, Runnable task) {
        return session == null ? game.add(task) : session.add(task);
    }

    private static List<String> operationsOf(List<Call> calls) {
        return calls.stream().map(Call::operation).toList();
    }
}
