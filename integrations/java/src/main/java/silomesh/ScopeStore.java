package silomesh;

import silomesh.SaveStore.Save;

/** One save in a {@link SaveStore}. Each call has a time limit, which is safe because a late write compares its revision. */
record ScopeStore(SaveStore store, Scope scope, StoreThreads threads) implements StoredRevision.Store {
    ScopeStore {
        scope = scope.normalized();
    }

    @Override
    public Save read() throws Exception {
        return threads.limited(() -> store.read(scope)).orElse(null);
    }

    @Override
    public boolean write(Save save, String replaces) throws Exception {
        return threads.limited(() -> store.write(scope, save, replaces));
    }

    SiloMeshException explained(Exception failure) {
        if (failure instanceof SiloMeshException known) {
            return known;
        }
        String message = "the store of " + scope + " has failed: " + failure;
        SiloMeshException wrapped = new SiloMeshException("SAVE_CALLBACK_FAILED", message, true, false);
        wrapped.initCause(failure);
        return wrapped;
    }
}
