package silomesh;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import org.junit.jupiter.api.Test;
import silomesh.SaveStore.Save;

/** Runs every short sequence of write-cases.json through the writer and a naive store, as the library does. */
final class WriteCasesTest {
    private static final byte LAST = 99;
    private static final byte FOREIGN = 100;

    private record Sent(Save save, String replaces) {}

    /** A session that has stored its first save, and a store with a standby. A state is the number of its snapshot. */
    private static final class World implements StoredRevision.Store {
        /** The saves that the primary has held, of which the standby has the first {@code replicated}. */
        final List<Save> history = new ArrayList<>();
        final List<Sent> onTheirWay = new ArrayList<>();
        final StoredRevision stored = new StoredRevision(this);
        int replicated;
        byte wanted;
        String fate;
        String outcome = "";
        boolean isOver;

        void run(List<String> names) {
            for (String name : names) {
                switch (name) {
                    case "save" -> wanted = wanted == LAST ? LAST : (byte) (wanted + 1);
                    case "log-out" -> wanted = LAST;
                    case "wait" -> { /* Java sends the newest snapshot each time, and so has no such limit. */ }
                    case "arrive" -> arrive();
                    case "fail-over" -> history.subList(replicated, history.size()).clear();
                    case "log-in" -> logIn();
                    case "stored", "away", "rejected", "delayed", "unanswered", "cut-short" -> attempt(name);
                    default -> throw new IllegalArgumentException(name);
                }
            }
        }

        private void attempt(String name) {
            if (isOver) {
                return;
            }
            fate = name;
            boolean isHeld = wanted == LAST && outcome.equals("failed");
            try {
                outcome = stored.attempt(new byte[] {wanted}, new byte[0], isHeld, loss -> false) ? "stored" : "failed";
            } catch (StoredRevision.Fenced fenced) {
                assertEquals(FOREIGN, shown(), "the session ends without a foreign save");
                outcome = "fenced";
            } catch (Exception failure) {
                outcome = "failed";
            }
            if (outcome.equals("stored")) {
                assertEquals(wanted, history.get(replicated - 1).state()[0], "a stored save is not durable");
            }
            isOver = outcome.equals("fenced") || wanted == LAST && outcome.equals("stored");
        }

        private void arrive() {
            while (!onTheirWay.isEmpty()) {
                commit(onTheirWay.remove(onTheirWay.size() - 1), true);
            }
        }

        private void logIn() {
            if (shown() == LAST) {
                history.add(new Save(new byte[] {FOREIGN}, null, "foreign"));
            }
        }

        byte shown() {
            return history.isEmpty() ? -1 : row().state()[0];
        }

        @Override
        public Scope scope() {
            return Scope.player("steve");
        }

        @Override
        public Save read() throws IOException {
            if (fate.equals("away")) {
                throw new IOException(fate);
            }
            return row();
        }

        private Save row() {
            return history.isEmpty() ? null : history.get(history.size() - 1);
        }

        @Override
        public boolean write(Save save, String replaces) throws IOException {
            Sent sent = new Sent(save, replaces);
            if (fate.equals("delayed")) {
                onTheirWay.add(sent);
            } else if (!fate.equals("away") && !fate.equals("rejected")) {
                boolean isStored = commit(sent, !fate.equals("cut-short"));
                if (!isStored || fate.equals("stored")) {
                    return isStored;
                }
            }
            throw new IOException(fate);
        }

        private boolean commit(Sent sent, boolean isReplicated) {
            if (!Objects.equals(history.isEmpty() ? null : row().revision(), sent.replaces())) {
                return false;
            }
            assertFalse(sent.save().state()[0] < shown(), "a write replaces a later save");
            history.add(sent.save());
            if (isReplicated) {
                replicated = history.size();
            }
            return true;
        }
    }

    @Test
    void allShortSequences() throws IOException {
        Map<?, ?> cases = (Map<?, ?>) Json.parse(Files.readString(Path.of("../write-cases.json")));
        Collection<?> events = ((Map<?, ?>) cases.get("events")).keySet();
        long length = (Long) cases.get("length");
        assertTrue(checkAll(new ArrayList<>(), events, length) > Math.pow(events.size(), length));
    }

    /** Returns the number of sequences. */
    private static long checkAll(List<String> names, Collection<?> events, long more) {
        try {
            check(names);
        } catch (AssertionError wrong) {
            throw new AssertionError(names + ": " + wrong.getMessage(), wrong);
        }
        long count = 1;
        for (Object event : more > 0 ? events : List.of()) {
            names.add((String) event);
            count += checkAll(names, events, more - 1);
            names.remove(names.size() - 1);
        }
        return count;
    }

    /** Once the store works, the wanted save is stored, unless another session has followed it. */
    private static void check(List<String> names) {
        World world = new World();
        world.run(List.of("stored", "save"));
        world.run(names);
        world.run(List.of("stored", "wait", "stored", "arrive"));
        assertTrue(world.isOver || world.outcome.equals("stored"), "the session makes no progress");
        if (!world.outcome.equals("fenced")) {
            assertTrue(world.shown() == world.wanted || world.shown() == FOREIGN, "the wanted save is missing");
        }
    }
}
