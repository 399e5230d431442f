package silomesh;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Deque;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;

/**
 * This game's part in the hold of a backup. Its sessions with a store begin no move, and those of one executor take their
 * snapshots in one turn, once their moves in flight have ended. No later snapshot is stored until the release.
 *
 * <p>The hold ends only when the node says so, or after the node's own time is up. It has therefore lasted if the node's has.
 */
final class BackupHold {
    /** Allows for a clock that runs faster than the node's. */
    private static final long MARGIN_MS = 1_000;
    private static final int MOST_REPORTED = 4_096;

    /** The sessions of one executor. */
    private record Group(GameThread thread, List<StoreSaver> savers) {}

    final String id;
    private final CompletableFuture<Void> released = new CompletableFuture<>();
    /** The sessions that have yet to take their snapshots, unless a task is about to have them do so. */
    private final List<StoreSaver> waiting = new ArrayList<>();
    /** The threads that were made for such tasks, each until its task has run. */
    private final List<GameThread> busy = new ArrayList<>();
    /** The marks of the sessions whose snapshots are stored, until the node has heard of them. */
    private final Deque<String> stored = new ArrayDeque<>();
    private int unfinished;

    BackupHold(String id, long leftMs, Collection<Saver> savers) {
        this.id = id;
        released.completeOnTimeout(null, leftMs + MARGIN_MS, TimeUnit.MILLISECONDS).thenRun(this::discardTasks);
        for (Saver saver : savers) {
            if (saver instanceof StoreSaver withStore) {
                withStore.holdMoves(released);
                waiting.add(withStore);
            }
        }
        unfinished = waiting.size();
    }

    /** A login that was under way waits with its first save, and so never becomes ready during the hold. */
    void admit(Saver saver) {
        if (saver instanceof StoreSaver withStore) {
            withStore.holdWrites(released);
        }
    }

    /** Asks each executor for the snapshots of its sessions, unless it has been asked. */
    void advance() {
        for (Group group : takeGroups()) {
            group.thread().execute(() -> fixIfIdle(group));
        }
    }

    /** The field {@code held} of {@code saves.attend}. */
    synchronized Map<String, Object> report() {
        List<String> marks = stored.stream().limit(MOST_REPORTED).toList();
        return Json.fields("id", id, "stored", marks, "storing", unfinished > 0 || marks.size() < stored.size());
    }

    synchronized void reported(Map<String, Object> report) {
        Json.strings(report.get("stored")).forEach(mark -> stored.poll());
    }

    boolean isOver() {
        return released.isDone();
    }

    void release() {
        released.complete(null);
    }

    private synchronized List<Group> takeGroups() {
        List<Group> groups = new ArrayList<>();
        for (StoreSaver saver : released.isDone() ? List.<StoreSaver>of() : waiting) {
            GameThread target = saver.session.thread().target();
            Group group = groups.stream().filter(each -> each.thread().hasExecutorOf(target)).findAny().orElse(null);
            if (group == null) {
                // A session's own thread drops its tasks when the session moves on.
                group = new Group(target == saver.session.client().game() ? target : target.sibling(), new ArrayList<>());
                groups.add(group);
                if (group.thread() != target) {
                    busy.add(group.thread());
                }
            }
            group.savers().add(saver);
        }
        waiting.clear();
        return groups;
    }

    private void fixIfIdle(Group group) {
        GameThread thread = group.thread();
        boolean areIdle = !released.isDone() && group.savers().stream()
                .allMatch(saver -> saver.session.thread().testOn(thread, saver.session.isIdle()));
        List<StoreSaver> left = new ArrayList<>();
        for (StoreSaver saver : group.savers()) {
            if (!areIdle || !saver.session.thread().testOn(thread, () -> fix(saver))) {
                left.add(saver);
            }
        }
        synchronized (this) {
            busy.remove(thread);
            waiting.addAll(left);
        }
    }

    private boolean fix(StoreSaver saver) {
        Stamp stamp = saver.kept;
        saver.fixSnapshot(released).whenComplete((done, failure) -> {
            synchronized (this) {
                unfinished--;
                if (failure == null && stamp.carried().isEmpty()) {
                    stored.add(stamp.mark());
                }
            }
        });
        return true;
    }

    /** An executor that has shut down would be offered its task for ever. */
    private synchronized void discardTasks() {
        busy.forEach(GameThread::discardTasks);
    }
}
