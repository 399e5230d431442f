package silomesh;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.stream.Stream;

/** The stores in which a client looks for the saves that a crash has left open. */
final class LentStores {
    private SaveStore ofGame;
    /** For players and for chunks, the store of the latest session. */
    private final Map<String, SaveStore> ofSessions = new HashMap<>();

    synchronized void lend(SaveStore store) {
        if (ofGame != null && ofGame != store) {
            throw new IllegalStateException("a client lends one store; give it one that chooses among yours by the scope");
        }
        ofGame = Objects.requireNonNull(store);
    }

    synchronized void loading(Scope scope, SaveStore store) {
        ofSessions.put(scope.kind(), store);
    }

    synchronized boolean isEmpty() {
        return ofGame == null && ofSessions.isEmpty();
    }

    /** The stores that may have this save, the likeliest first. */
    synchronized List<SaveStore> candidatesFor(Scope scope) {
        return Stream.of(ofGame, ofSessions.get(scope.kind())).filter(Objects::nonNull).distinct().toList();
    }
}
