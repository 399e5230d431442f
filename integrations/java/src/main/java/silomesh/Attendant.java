package silomesh;

import java.io.IOException;
import java.lang.System.Logger.Level;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;

/**
 * Asks the node which sessions a login elsewhere is waiting for and whether a backup holds them or the server leaves, and
 * tells it whose saves fail and which have been stored. Its thread runs only while there are sessions to attend to, and its
 * requests have no number, so they never wait behind a take, which may itself be waiting for one of those saves.
 */
final class Attendant {
    private static final long ASK_EVERY_MS = 250;
    /** Players wait during a hold. */
    private static final long ASK_IN_HOLD_MS = 10;
    /** However many saves are stored, reports keep this distance. */
    private static final long SHORTEST_PAUSE_MS = 5;
    /** A refused request would most likely be refused again at once. */
    private static final long AFTER_REFUSAL_MS = 5_000;
    private static final long LAST_REPORT_MS = 1_000;
    /** The node's limit on a list, and few enough for its limit on a request. */
    private static final int MOST_ENDED = 4_096;
    private static final int MOST_FAILING = 2_048;
    /** The most scopes that a node keeps, all of which one autosave may have. */
    private static final int MOST_STORED = 131_072;

    private final Map<String, Object> holder;
    private final Transport transport;
    private final Workers workers;
    /** By their marks, the sessions that may still write a save. */
    private final Map<String, Saver> savers = new HashMap<>();
    /** The marks of sessions that have ended with their save still open, until the node knows that. */
    private final Set<String> ended = new LinkedHashSet<>();
    /** By mark, the position of the latest save that withheld insertions are waiting for, until the next report. */
    private final Map<String, Long> stored = new HashMap<>();
    private boolean hasNews;
    /** The marks of open sessions that the node has asked for and not got yet, or null. */
    private List<String> unlisted;
    private boolean isRunning;
    /** Whether the node holds a report of failures, which only a later one withdraws. */
    private boolean hasReportedFailures;
    /** The hold that the node's latest answer has named, or null. */
    private volatile BackupHold hold;

    Attendant(String client, String instance, Transport transport, Workers workers) {
        this.holder = Json.fields("client", client, "instance", instance);
        this.transport = transport;
        this.workers = workers;
    }

    /** How a stamp names this game. */
    Map<String, Object> holder() {
        return holder;
    }

    synchronized void add(String mark, Saver saver) {
        savers.put(mark, saver);
        if (hold != null) {
            hold.admit(saver);
        }
        if (!isRunning) {
            isRunning = true;
            workers.start("attendant", this::run);
        }
    }

    synchronized void remove(String mark, boolean isLeftOpen) {
        savers.remove(mark);
        if (isLeftOpen && ended.size() < MOST_ENDED) {
            ended.add(mark);
        }
    }

    /** A save that finds no room here, or whose report is lost, frees its insertions with its confirmation instead. */
    synchronized void stored(String mark, long position) {
        if (isRunning && stored.size() < MOST_STORED) {
            stored.merge(mark, position, Math::max);
            hurry();
        }
    }

    /**
     * Frees the insertions in the saves that were stored while the client was closing, and whose confirmations it can send no
     * longer. They would otherwise stay withheld until those saves are loaded again. The attendant's thread has ended.
     */
    void reportLastSaves() {
        List<Map<String, Object>> saved = takeStored();
        if (saved.isEmpty()) {
            return;
        }
        List<Thread> reporting = List.of(workers.start("last saves", () -> {
            try {
                for (List<Map<String, Object>> some = saved; !some.isEmpty(); some = takeStored()) {
                    transport.ask(Json.fields("op", "saves.attend", "holder", holder, "stored", some));
                }
            } catch (IOException | InterruptedException | SiloMeshException failure) {
                Workers.LOG.log(Level.WARNING, "the node has not heard of the last saves, so their insertions stay withheld"
                        + " until those saves are loaded again: " + failure);
            }
        }));
        Workers.join(reporting, LAST_REPORT_MS);
        workers.stop(reporting);
    }

    /** Removes as many of the stored saves as fit into one report. */
    private synchronized List<Map<String, Object>> takeStored() {
        List<String> marks = stored.keySet().stream().limit(MOST_ENDED).toList();
        return marks.stream().map(mark -> Json.fields("session", mark, "position", stored.remove(mark))).toList();
    }

    /** Sends the next report without the usual pause. */
    synchronized void hurry() {
        hasNews = true;
        notifyAll();
    }

    private void run() {
        try {
            do {
                Thread.sleep(SHORTEST_PAUSE_MS);
                awaitNews((hold == null || hold.isOver() ? ASK_EVERY_MS : ASK_IN_HOLD_MS) - SHORTEST_PAUSE_MS);
            } while (!stopsIfIdle() && attend());
        } catch (InterruptedException closed) {
            // The client closes the sessions itself.
        }
    }

    private synchronized void awaitNews(long mostMs) throws InterruptedException {
        if (!hasNews) {
            wait(mostMs);
        }
        hasNews = false;
    }

    private synchronized boolean stopsIfIdle() {
        isRunning = !savers.isEmpty() || !ended.isEmpty() || !stored.isEmpty() || hasReportedFailures
                || hold != null && !hold.isOver();
        return !isRunning;
    }

    /** Returns false if a later instance has replaced this one. */
    private boolean attend() throws InterruptedException {
        List<String> over;
        List<Map<String, Object>> failing = new ArrayList<>();
        List<Map<String, Object>> saved = takeStored();
        synchronized (this) {
            over = List.copyOf(ended);
            savers.forEach((mark, saver) -> saver.describeFailure(mark).ifPresent(failing::add));
        }
        Map<String, Object> held = hold == null || hold.isOver() ? null : hold.report();
        List<String> open = unlisted == null ? null : unlisted.subList(0, Math.min(unlisted.size(), MOST_ENDED));
        Map<String, Object> operation = Json.fields(
                "op", "saves.attend",
                "holder", holder,
                "ended", over,
                "open", open,
                "stored", saved.isEmpty() ? null : saved,
                "held", held,
                "failing", failing.subList(0, Math.min(failing.size(), MOST_FAILING)));
        try {
            Map<String, Object> result = transport.ask(operation);
            synchronized (this) {
                over.forEach(ended::remove);
                hasReportedFailures = !failing.isEmpty();
                if (result.containsKey("listOpen")) {
                    unlisted = List.copyOf(savers.keySet());
                } else if (open != null) {
                    unlisted = open.size() == unlisted.size() ? null : unlisted.subList(open.size(), unlisted.size());
                }
            }
            if (result.containsKey("error")) {
                throw SiloMeshException.fromJson(result.get("error"));
            }
            if (result.containsKey("departing")) {
                all().forEach(Saver::depart);
            }
            Json.strings(result.get("recalled")).forEach(this::recall);
            if (held != null) {
                hold.reported(held);
            }
            follow(result.containsKey("hold") ? Json.object(result.get("hold")) : null);
        } catch (IOException away) {
            Workers.LOG.log(Level.DEBUG, "the node cannot be asked for recalled sessions", away);
        } catch (RuntimeException failure) {
            if (failure instanceof SiloMeshException refusal && refusal.code().equals("INSTANCE_FENCED")) {
                // The node takes the later instance as evidence that these sessions are over.
                all().forEach(saver -> saver.recall(refusal));
                return false;
            }
            Workers.LOG.log(Level.DEBUG, "the node does not say which sessions are recalled", failure);
            Thread.sleep(AFTER_REFUSAL_MS);
        }
        return true;
    }

    /** Begins, advances or ends a hold, as the node's answer says. */
    private void follow(Map<String, Object> named) {
        if (hold != null && (named == null || !hold.id.equals(named.get("id")))) {
            hold.release();
            hold = null;
        }
        if (named == null) {
            return;
        }
        synchronized (this) {
            if (hold == null) {
                hold = new BackupHold((String) named.get("id"), (Long) named.get("leftMs"), savers.values());
            }
        }
        hold.advance();
    }

    private synchronized List<Saver> all() {
        return List.copyOf(savers.values());
    }

    private void recall(String mark) {
        Saver saver;
        synchronized (this) {
            saver = savers.get(mark);
        }
        if (saver == null) {
            remove(mark, true);
        } else {
            saver.recall(SiloMeshException.refused("SCOPE_CLOSED", saver.session.scope() + " has logged in elsewhere"));
        }
    }
}
