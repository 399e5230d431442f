package silomesh;

import java.util.LinkedHashSet;
import java.util.Set;

/** The saves whose store has failed a login. An entry goes when a login has read that save, and the oldest gives way. */
final class FailedScopes {
    private static final int MOST = 16_384;

    private final Set<Scope> scopes = new LinkedHashSet<>();

    synchronized void add(Scope scope) {
        scopes.add(scope);
        if (scopes.size() > MOST) {
            scopes.remove(scopes.iterator().next());
        }
    }

    synchronized boolean remove(Scope scope) {
        return scopes.remove(scope);
    }
}
