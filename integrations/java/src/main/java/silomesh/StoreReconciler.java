package silomesh;

import java.io.IOException;
import java.lang.System.Logger.Level;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.ExecutionException;
import silomesh.SaveStore.Save;

/**
 * Reconciles the saves that the node names as stranded, one at a time, on a thread that lasts as long as the connection. It
 * takes the steps of a login and a logout without the game: the state keeps its bytes, and corrections become debts. Each
 * write compares a revision, so a login that claims the save meanwhile wins.
 */
final class StoreReconciler implements Runnable {
    private static final long ASK_EVERY_MS = 1_000;
    private static final long GENTLE_PAUSE_MS = 50;
    private static final long ASK_AGAIN_MS = 20;
    private static final long AFTER_REFUSAL_MS = 30_000;
    /** The instance that this one has replaced may still run, and gets as long for its last saves as from a login. */
    private static final long FIRST_PAUSE_MS = 2_000;
    private static final long TAKE_OVER_AFTER_MS = 60_000;
    private static final int MOST_WATCHED = 16_384;

    /** What became of a save: the reason for which it was skipped, and the session of another game that has it open. */
    private record Outcome(String reason, String session) {
        static final Outcome DONE = new Outcome(null, null);
        static final Outcome CLAIMED = new Outcome("claimed", null);
        static final Outcome MISSING = new Outcome("missing", null);
        static final Outcome UNRELATED = new Outcome("unrelated", null);

        static Outcome inUse(String session) {
            return new Outcome("in-use", session);
        }
    }

    private final SiloMeshClient client;
    private final LentStores stores;
    private final Transport transport;
    private final Attendant attendant;
    /** Begins the revision of each claim. */
    private final String prefix = UUID.randomUUID().toString().substring(0, 18);
    /** When each claim of a login was first seen, by its revision. The oldest gives way. */
    private final Map<String, Long> watchedNanos = new LinkedHashMap<>();
    /** What the node has yet to be told. */
    private final List<Map<String, Object>> skipped = new ArrayList<>();
    private long claims;
    private boolean hasPaused;
    private boolean isFailing;

    StoreReconciler(SiloMeshClient client, LentStores stores, Transport transport, Attendant attendant) {
        this.client = client;
        this.stores = stores;
        this.transport = transport;
        this.attendant = attendant;
    }

    @Override
    public void run() {
        try {
            while (isConnected()) {
                try {
                    Thread.sleep(round() ? 0 : ASK_EVERY_MS);
                } catch (IOException away) {
                    Workers.LOG.log(Level.DEBUG, "the node cannot be asked for stranded saves", away);
                    Thread.sleep(ASK_EVERY_MS);
                } catch (RuntimeException refusal) {
                    if (SiloMeshException.hasCode(refusal, "INSTANCE_FENCED")) {
                        return;
                    }
                    warn("the node names no stranded saves", refusal);
                    skipped.clear();
                    Thread.sleep(AFTER_REFUSAL_MS);
                }
            }
        } catch (InterruptedException closed) {
            // The node names the remaining saves to the next connection.
        }
    }

    private boolean isConnected() {
        return client.attendant() == attendant;
    }

    /** Returns whether more work may be waiting. */
    private boolean round() throws IOException, InterruptedException {
        Map<String, Object> result =
                transport.ask(Json.fields("op", "saves.stranded", "holder", attendant.holder(), "skipped", skipped));
        if (result.containsKey("error")) {
            throw SiloMeshException.fromJson(result.get("error"));
        }
        skipped.clear();
        if (!hasPaused) {
            hasPaused = true;
            Thread.sleep(FIRST_PAUSE_MS);
            return true;
        }
        boolean isGentle = !Boolean.TRUE.equals(result.get("awaited"));
        List<Map<String, Object>> saves = Json.objects(result.get("saves"));
        for (Map<String, Object> named : saves) {
            Thread.sleep(isGentle ? GENTLE_PAUSE_MS : 0);
            if (!isConnected() || isGentle && client.sessions().values().stream().anyMatch(InventorySession::isLoggingIn)) {
                return false;
            }
            Scope scope = Scope.fromJson(named.get("scope"));
            String checkpoint = (String) named.get("checkpoint");
            try {
                Outcome outcome = examineAll(scope, named);
                if (outcome == Outcome.DONE) {
                    isFailing = false;
                } else {
                    skipped.add(Json.fields("checkpoint", checkpoint, "reason", outcome.reason(), "session", outcome.session()));
                }
            } catch (InterruptedException closed) {
                throw closed;
            } catch (Exception failure) {
                warn("the save of " + scope + " could not be reconciled, and is tried again later", failure);
                String problem = Json.shortened(failure.toString(), Saver.LONGEST_PROBLEM);
                skipped.add(Json.fields("checkpoint", checkpoint, "reason", "failed", "problem", problem));
                // A failure may have taken long, and the node forgets a lender that does not ask.
                return true;
            }
        }
        return !saves.isEmpty();
    }

    private Outcome examineAll(Scope scope, Map<String, Object> named) throws Exception {
        Outcome outcome = Outcome.MISSING;
        for (SaveStore store : stores.candidatesFor(scope)) {
            if (outcome == Outcome.MISSING) {
                outcome = examine(new ScopeStore(store, scope, client.storeThreads()), named);
            }
        }
        return outcome;
    }

    private Outcome examine(ScopeStore place, Map<String, Object> named) throws Exception {
        Save stored = place.read();
        if (hasSession(place.scope())) {
            return Outcome.inUse(null);
        }
        Stamp stamp = stored == null ? null : Stamp.parse(stored.stamp());
        if (stamp == null || stamp.mark() == null) {
            return Outcome.MISSING;
        }
        // Releasing or closing an old copy would make moves final that the real save lacks.
        if (named.containsKey("expected") && Json.strings(named.get("expected")).stream().noneMatch(stamp::descendsFrom)) {
            return Outcome.UNRELATED;
        }
        String checkpoint = (String) named.get("checkpoint");
        String server = Stamp.serverOf(checkpoint);
        boolean isClaim = !StoredRevision.isOfSession(stored.revision());
        // After a claim, the first save of a session that has died here may still be on its way, and has to be fenced.
        if (!isClaim && !stamp.names(server)) {
            call("saves.release", Map.of("checkpoint", checkpoint));
            return Outcome.DONE;
        }
        boolean isOwn = Stamp.serverOf(stamp.mark()).equals(server)
                && (stamp.holder() == null || client.name().equals(stamp.holder().get("client")));
        if (!isClaim && stamp.isInUse() && !isOwn && !stamp.mark().equals(named.get("ended"))) {
            return Outcome.inUse(stamp.mark());
        }
        if (isClaim && !isAbandoned(stored.revision())) {
            return Outcome.CLAIMED;
        }
        byte[] unheld = stamp.holder() == null ? stored.stamp() : stamp.heldBy(null).bytes();
        Save claimed = new Save(stored.state(), unheld, prefix + "-" + ++claims);
        if (!place.write(claimed, stored.revision())) {
            return Outcome.CLAIMED;
        }
        try {
            openAndClose(place, claimed, stamp);
            return Outcome.DONE;
        } catch (StoredRevision.Fenced | SiloMeshException failure) {
            Save now = place.read();
            boolean isLost = now != null && !claimed.revision().equals(now.revision());
            if (isLost || SiloMeshException.hasCode(failure, "SAVE_IN_USE")) {
                return Outcome.CLAIMED;
            }
            throw failure;
        }
    }

    /** A session hands its last save over before it leaves the client's list, so this order misses none. */
    private boolean hasSession(Scope scope) {
        return client.sessions().keySet().stream().map(Scope::normalized).anyMatch(scope::equals)
                || client.lastSaves().isWriting(scope);
    }

    /** This guesses that a login which has not saved for so long has died. Otherwise that login fails, and loses nothing. */
    private boolean isAbandoned(String claim) {
        long sinceNanos = watchedNanos.computeIfAbsent(claim, first -> System.nanoTime());
        if (watchedNanos.size() > MOST_WATCHED) {
            watchedNanos.remove(watchedNanos.keySet().iterator().next());
        }
        return claim.startsWith(prefix) || System.nanoTime() - sinceNanos > client.storeThreads().patience().toNanos();
    }

    /** The marks of other servers stay in the save. Each of those servers names it to its own game. */
    private void openAndClose(ScopeStore place, Save claimed, Stamp loaded) throws Exception {
        Map<String, Object> fields = loaded.openingOf(place.scope());
        fields.putAll(Map.of("claimed", true, "ifStranded", true));
        // A save that carries marks is of a game with take-over, whose logins drop the mark of a retired server too.
        if (!loaded.carried().isEmpty()) {
            fields.put("takeOverAfterMs", TAKE_OVER_AFTER_MS);
        }
        Map<String, Object> opened = call("saves.open", fields);
        while (opened.containsKey("pending")) {
            Thread.sleep(ASK_AGAIN_MS);
            opened = call("saves.open", fields);
        }
        Map<Item, Long> account = new LinkedHashMap<>(loaded.account());
        Map<Item, Long> untold = new LinkedHashMap<>(loaded.untold());
        Reconciliation.sumsOf(opened.get("corrections")).forEach((item, amount) -> {
            Stamp.book(account, item, amount);
            Stamp.book(untold, item, amount);
        });
        List<String> carried = Json.strings(opened.getOrDefault("carried", List.of()));
        Stamp closed = new Stamp(
                (String) opened.get("mark"), (Long) opened.get("position"), true, loaded.isTorn(), account, carried,
                (String) opened.get("number")).withUntold(untold);

        StoredRevision revision = new StoredRevision(place);
        revision.claimed(claimed);
        if (!revision.attempt(claimed.state(), closed.replacing(loaded).bytes(), false, loss -> false)) {
            throw new StoredRevision.Fenced("a login has claimed the save of " + place.scope());
        }
        List<Map<String, Object>> settled = Json.objects(opened.getOrDefault("reconciliations", List.of())).stream()
                .map(each -> Json.fields("mark", each.get("mark"), "outcome", each.get("outcome")))
                .toList();
        if (settled.stream().anyMatch(each -> !"reconciled".equals(each.get("outcome")))) {
            Workers.LOG.log(Level.WARNING, "the save of {0} was closed although items may be doubled or lost: {1}", place.scope(), settled);
        }
        call("saves.confirm", Map.of("session", closed.mark(), "position", closed.position(), "closed", true, "settled", settled));
    }

    private Map<String, Object> call(String operation, Map<String, ?> fields) throws InterruptedException {
        try {
            return client.call(operation, fields).get();
        } catch (ExecutionException failure) {
            throw (RuntimeException) failure.getCause();
        }
    }

    private void warn(String message, Exception cause) {
        Workers.LOG.log(isFailing || !isConnected() ? Level.DEBUG : Level.WARNING, message, cause);
        isFailing = true;
    }
}
