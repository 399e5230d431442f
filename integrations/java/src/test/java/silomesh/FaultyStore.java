package silomesh;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;

/** One save in memory, which fails in the ways that store-cases.json names. */
final class FaultyStore implements SaveStore {
    volatile Save row;
    volatile String mode = "up";
    volatile int failingReads;
    private final List<Runnable> delayed = new ArrayList<>();

    @Override
    public synchronized Optional<Save> read(Scope scope) throws IOException {
        if (mode.equals("down") || failingReads-- > 0) {
            throw new IOException("the store is away on purpose");
        }
        return Optional.ofNullable(row);
    }

    @Override
    public synchronized boolean write(Scope scope, Save save, String replaces) throws IOException {
        if (mode.equals("delays")) {
            delayed.add(() -> swap(save, replaces));
        }
        boolean isRefused = mode.matches("down|delays") || mode.equals("refuses-above-100") && save.state()[0] > 100;
        boolean isStored = !isRefused && swap(save, replaces);
        if (isRefused || isStored && mode.equals("loses-answers")) {
            throw new IOException("the store " + mode + " on purpose");
        }
        return isStored;
    }

    synchronized void arrive() {
        delayed.forEach(Runnable::run);
        delayed.clear();
    }

    long gems() {
        Save stored = row;
        return stored == null ? -1 : stored.state()[0];
    }

    private boolean swap(Save save, String replaces) {
        boolean isExpected = Objects.equals(row == null ? null : row.revision(), replaces);
        if (isExpected) {
            row = save;
        }
        return isExpected;
    }
}
