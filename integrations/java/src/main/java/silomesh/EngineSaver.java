package silomesh;

import java.lang.System.Logger.Level;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.BiConsumer;

/** A save that the engine writes whenever it likes, so the inventory gets each new stamp at once. */
final class EngineSaver extends Saver {
    /** The node keeps every move since the last confirmed save, so one is due after so many moves, or so long. */
    private static final int MOVES_BETWEEN_SAVES = 4_096;
    private static final long NANOS_BETWEEN_SAVES = TimeUnit.MINUTES.toNanos(5);
    /** The most that an NBT string holds. */
    private static final int MOST_STRING_BYTES = 65_535;
    /** Allows for the amount of a debt, its punctuation and the flags of a stamp. */
    private static final int ENTRY_BYTES = 64;

    private final Inventory inventory;
    private final String loaded;
    private int unsavedMoves;
    private long savedAtNanos = System.nanoTime();
    private boolean hasReportedSize;

    EngineSaver(SessionContext session, Inventory inventory, String loaded) {
        super(session);
        this.inventory = inventory;
        this.loaded = loaded;
    }

    @Override
    boolean ownsSave() {
        return false;
    }

    @Override
    void load(BiConsumer<Stamp, Map<String, Object>> open) {
        open.accept(Stamp.parse(loaded), Map.of());
    }

    @Override
    void keep(Stamp stamp) {
        String text = stamp.text();
        inventory.keep(text);
        super.keep(stamp);
        if (!hasReportedSize && !fits(text, 0)) {
            hasReportedSize = true;
            Workers.LOG.log(Level.ERROR, "the stamp of " + session.scope() + " has outgrown the 65,535 bytes of an NBT"
                    + " string. An engine that drops it loses the items in it; implement BinaryInventory");
        }
    }

    @Override
    boolean hasRoomFor(Item item) {
        return kept.account().containsKey(item) || fits(kept.text() + item.json(), ENTRY_BYTES);
    }

    @Override
    void moved() {
        unsavedMoves++;
        boolean isOld = System.nanoTime() - savedAtNanos > NANOS_BETWEEN_SAVES;
        if ((isOld || unsavedMoves >= MOVES_BETWEEN_SAVES) && savesInFlight == 0) {
            save();
        }
    }

    /** A chest returns to a server that stays, and could not move again until a save had replaced a closed stamp. */
    @Override
    boolean closesStamp() {
        return session.scope().kind().equals("player") || isDeparting();
    }

    @Override
    CompletableFuture<?> finish(boolean isClosedByGame) {
        // The node would keep a chest's moves until its chunk is loaded again, and it has room for only so many.
        if (isClosedByGame && (kept.isClosed() || unsavedMoves > 0 && session.client().isConnected())) {
            save().exceptionally(failure -> {
                leave(true);
                return null;
            });
        }
        return CompletableFuture.completedFuture(null);
    }

    @Override
    CompletableFuture<?> write() {
        unsavedMoves = 0;
        savedAtNanos = System.nanoTime();
        return inventory.save();
    }

    /** NBT uses modified UTF-8, in which each UTF-16 unit takes up to three bytes. */
    private boolean fits(String text, int moreBytes) {
        int room = MOST_STRING_BYTES - moreBytes;
        return inventory instanceof BinaryInventory
                || text.length() <= room / 3
                || text.chars().map(unit -> unit < 0x80 ? 1 : unit < 0x800 ? 2 : 3).sum() <= room;
    }
}
