package silomesh;

import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.Executor;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.Function;

/** The options of an {@link InventorySession}. Finish with {@link #open} for an engine's save, or with {@link #load}. */
public final class SessionBuilder {
    /** It stands for any longer time, which would fit neither a number in JSON nor a long of nanoseconds. */
    private static final Duration LONGEST = Duration.ofDays(36_500);
    private static final Duration TAKE_OVER_AFTER = Duration.ofSeconds(2);
    private static final Duration TAKE_OVER_SILENT_AFTER = Duration.ofMinutes(1);
    private static final Duration AUTOSAVE_OF_PLAYERS = Duration.ofSeconds(5);

    record Options(
            Executor executor,
            boolean accepts,
            boolean savesAlone,
            Duration takeOverAfter,
            Duration takeOverSilentAfter,
            Duration autosaveEvery,
            BooleanSupplier isGameThread,
            Consumer<Reconciliation> onReconciled,
            Consumer<SaveFailure> onSaveFailed) {}

    private final SiloMeshClient client;
    private final Scope scope;
    private Executor executor;
    private boolean accepts;
    private boolean savesAlone;
    private boolean allowsTakeOver = true;
    private Duration takeOverAfter;
    private Duration takeOverSilentAfter;
    private Duration autosaveEvery;
    private BooleanSupplier isGameThread;
    private Consumer<SaveFailure> onSaveFailed = failure -> {};
    private Consumer<Reconciliation> onReconciled = reconciliation -> {};

    SessionBuilder(SiloMeshClient client, Scope scope) {
        this.client = Objects.requireNonNull(client);
        this.scope = Objects.requireNonNull(scope);
    }

    /**
     * Calls the inventory and completes the session's futures on this executor, such as the thread of the player's world.
     * The default is the client's executor, which also runs whatever remains once the session has ended.
     */
    public SessionBuilder executor(Executor executor) {
        this.executor = Objects.requireNonNull(executor);
        return this;
    }

    /**
     * Makes {@link #open}, {@code close}, {@code release} and {@code debts} throw an {@link IllegalStateException} on another
     * thread than the session's. They cannot be queued as moves are, and by default they only warn.
     *
     * @param isGameThread whether the calling thread may touch the inventory, such as {@code Bukkit::isPrimaryThread}
     */
    public SessionBuilder requireThread(BooleanSupplier isGameThread) {
        this.isGameThread = Objects.requireNonNull(isGameThread);
        return this;
    }

    /**
     * Makes a login wait for the node that last had the save, as that of a chunk does by default. A crash then locks the player out
     * until that node is back, but never leaves a move counted twice for a while.
     */
    public SessionBuilder withoutTakeOver() {
        allowsTakeOver = false;
        takeOverAfter = null;
        takeOverSilentAfter = null;
        return this;
    }

    /**
     * Calls {@link Inventory#save} after every move, so that others get the session's insertions without waiting for an
     * {@linkplain SiloMeshClient#autosave autosave}. This save is then newer than the rest of the world, so a crash doubles or
     * loses what has gone between the inventory and plain chests or other players since the last autosave.
     */
    public SessionBuilder saveAlone() {
        savesAlone = true;
        return this;
    }

    /** Takes a save as it is if it can never be reconciled. See {@link InventorySession#accept}. */
    public SessionBuilder accept() {
        accepts = true;
        return this;
    }

    /**
     * Lets a player log in while the server that last had the save is away. The login waits so long for the last save
     * of a game that is known to have ended, and the session reconciles the save when the server is back. The default of a
     * player is two seconds, and a chunk has none. Moves fail with {@code SAVE_OVERDUE} while an earlier one has been unsaved for so long. It
     * needs {@link #load}.
     */
    public SessionBuilder takeOverAfter(Duration patience) {
        takeOverAfter = requirePositive("takeOverAfter", patience);
        return this;
    }

    /**
     * How long a game that neither closes its session nor saves it keeps the save. It may only lag, and what the player has
     * dropped there would exist twice, so the default is a minute. Logins meanwhile fail after ten seconds with
     * {@code SAVE_OWNER_UNAVAILABLE}. It needs {@link #takeOverAfter}, and
     * makes the session save at least twice within this time. An open session then also outlives the loss of its save.
     */
    public SessionBuilder takeOverSilentAfter(Duration patience) {
        takeOverSilentAfter = requirePositive("takeOverSilentAfter", patience);
        return this;
    }

    /**
     * Tells the game, up to twice a second, that its saves fail. A last snapshot that throws is taken again when the listener
     * returns, so a repair there still rescues the logout.
     */
    public SessionBuilder onSaveFailed(Consumer<SaveFailure> listener) {
        onSaveFailed = Objects.requireNonNull(listener);
        return this;
    }

    /**
     * Saves at this interval, beside the save after each move. The default is five seconds for a player and 30 for a chunk, and the most is half of
     * {@link #takeOverSilentAfter}. It needs {@link #load}.
     */
    public SessionBuilder autosaveEvery(Duration interval) {
        autosaveEvery = requirePositive("autosaveEvery", interval);
        return this;
    }

    /** Tells the game what was undone or corrected, or that nothing could be. With a {@link SaveStore}, it waits until that outcome is saved. */
    public SessionBuilder onReconciled(Consumer<Reconciliation> listener) {
        onReconciled = Objects.requireNonNull(listener);
        return this;
    }

    /** Like {@link InventorySession#open}, with these options. Call it on the session's executor. */
    public InventorySession open(String stamp, Inventory inventory) {
        if (takeOverAfter != null || autosaveEvery != null) {
            throw new IllegalStateException("takeOverAfter and autosaveEvery need a SaveStore; use load, not open");
        }
        if (!savesAlone) {
            client.autosaves().requireReported();
        }
        return begin(inventory, context -> new EngineSaver(context, inventory, stamp));
    }

    /** The same for a stamp that is kept as bytes. */
    public InventorySession open(byte[] stamp, BinaryInventory inventory) {
        return open(stamp == null ? null : new String(stamp, StandardCharsets.UTF_8), inventory);
    }

    /**
     * Begins a session that loads the player from a store and saves there. An earlier one on any server is asked to
     * close first, and is fenced. It may be called on any thread. The player must not play before the session is
     * {@linkplain InventorySession#ready() ready}, nor after it has {@linkplain InventorySession#ended() ended}.
     *
     * <p>Nobody else can take what the session inserts until its save is stored. If the state is still refused after ten seconds,
     * the session ends with {@code SAVE_STATE_REFUSED}, and its unsaved moves are undone. For that, this call
     * {@linkplain SiloMeshClient#lendStore lends} the store to the client.
     *
     * <p>A state counts as refused if {@code snapshot} throws, if the database rejects its content or size, or if the
     * store throws an {@code IllegalArgumentException}. A write that fails is repeated with a fresh snapshot. A login
     * tries for 30 seconds to a minute, and then fails with {@code SAVE_CALLBACK_FAILED}. A logout that cannot be
     * stored fails {@code ended()} after 30 seconds, and goes on trying. Two players cannot share one inventory
     * object, and a {@code close()} from within one of its methods makes no last save.
     */
    public InventorySession load(SaveStore store, StoredInventory inventory) {
        Objects.requireNonNull(store);
        if (scope.kind().equals("player")) {
            autosaveEvery = Objects.requireNonNullElse(autosaveEvery, AUTOSAVE_OF_PLAYERS);
            takeOverAfter = takeOverAfter == null && allowsTakeOver ? TAKE_OVER_AFTER : takeOverAfter;
        }
        if (takeOverAfter != null && takeOverSilentAfter == null) {
            takeOverSilentAfter = Collections.max(List.of(takeOverAfter, TAKE_OVER_SILENT_AFTER));
        }
        client.loading(scope, store);
        return begin(inventory, context -> new StoreSaver(context, inventory, store));
    }

    private InventorySession begin(ItemContainer inventory, Function<SessionContext, Saver> saver) {
        if (takeOverSilentAfter != null && (takeOverAfter == null || takeOverSilentAfter.compareTo(takeOverAfter) < 0)) {
            throw new IllegalStateException("takeOverSilentAfter needs takeOverAfter, and must not be shorter than that");
        }
        Options options = new Options(executor, accepts, savesAlone, takeOverAfter, takeOverSilentAfter, autosaveEvery,
                isGameThread, onReconciled, onSaveFailed);
        return new InventorySession(client, scope, options, Objects.requireNonNull(inventory), saver).begin();
    }

    private static Duration requirePositive(String name, Duration duration) {
        if (duration.compareTo(LONGEST) > 0) {
            return LONGEST;
        }
        if (duration.toMillis() < 1) {
            throw new IllegalArgumentException(name + ": a millisecond or more expected, not " + duration);
        }
        return duration;
    }
}
