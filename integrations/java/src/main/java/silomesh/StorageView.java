package silomesh;

import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Consumer;

/**
 * A copy of a storage that can be read at once, on any thread, for windows and placeholders. It follows the node within
 * a few ticks, and keeps its last values while the node is away. Only a move says what a player really gets.
 */
public final class StorageView implements AutoCloseable {
    /** A rename and a change of the capacity raise no event. */
    private static final long READ_ALL_EVERY_MS = 60_000;
    /** Nor does a change of the node's standing, so one that is not ready is asked again. */
    private static final long ASK_STANDING_EVERY_MS = 1_000;
    private static final int MOST_SPELLINGS = 1_024;
    private static final Comparator<Entry> LARGEST_FIRST =
            Comparator.comparingLong(Entry::quantity).reversed().thenComparing(entry -> entry.item().key());

    /**
     * One kind in the storage.
     *
     * @param item the kind
     * @param quantity how many there are
     */
    public record Entry(Item item, long quantity) {}

    /**
     * A part of the storage.
     *
     * @param entries the kinds on this page
     * @param total how many kinds match on all pages
     */
    public record Page(List<Entry> entries, int total) {}

    private final SiloMeshClient client;
    private final Storage storage;
    private final Consumer<StorageView> onClosed;
    private final Follower<Item> follower;
    private final CompletableFuture<Void> ready;
    private final List<Runnable> listeners = new CopyOnWriteArrayList<>();

    private final Map<String, Entry> byKey = new HashMap<>();
    /** The kinds without data, by both forms of their id. */
    private final Map<String, Entry> byId = new HashMap<>();
    /** The keys of the items that the game has asked for, or null until the node has said. The oldest gives way. */
    private final Map<Item, String> spellings = new LinkedHashMap<>(16, 0.75f, true);
    private Storage.Totals totals = new Storage.Totals(0, 0, 0);
    private List<Entry> sorted;
    private boolean hasChanged;
    private volatile Standing standing = Standing.LOADING;
    private boolean isWatchingStanding;

    StorageView(SiloMeshClient client, Storage storage, Consumer<StorageView> onClosed) {
        this.client = client;
        this.storage = storage;
        this.onClosed = onClosed;
        this.follower = new Follower<>(client.game(), this::readAll, this::read);
        readAllRegularly();
        this.ready = follower.caughtUp();
    }

    /** Completes when the storage has been read for the first time. Until then the view is empty, and has no space. */
    public CompletableFuture<Void> ready() {
        return ready.copy();
    }

    /**
     * How many of an item there are. Only the node can compare data, so an item that the game has made with data counts
     * 0 when it is first asked for, and the view changes a tick or two later.
     */
    public long quantity(Item item) {
        Entry entry;
        boolean isNew;
        synchronized (this) {
            String key = item.key() == null ? spellings.get(item) : item.key();
            entry = key == null ? byId.getOrDefault(item.text(), byKey.get(item.text())) : byKey.get(key);
            isNew = entry == null && key == null && !spellings.containsKey(item);
            if (isNew) {
                spellings.put(item, null);
                if (spellings.size() > MOST_SPELLINGS) {
                    spellings.remove(spellings.keySet().iterator().next());
                }
            }
        }
        if (isNew) {
            follower.changed(item);
        }
        return entry == null ? 0 : entry.quantity();
    }

    /** The standing of the node when the view was read. Unless it is ready, say so in place of showing an empty storage. */
    public Standing standing() {
        return standing;
    }

    /** What the storage holds, and its free space. */
    public synchronized Storage.Totals totals() {
        return totals;
    }

    /**
     * Returns a page, the largest quantity first.
     *
     * @param search a part of the {@linkplain Item#shortId() id} in any case, or null for everything
     * @param offset how many matching kinds to skip
     * @param limit the size of the page
     */
    public synchronized Page page(String search, int offset, int limit) {
        if (sorted == null) {
            sorted = byKey.values().stream().sorted(LARGEST_FIRST).toList();
        }
        String part = search == null ? "" : searchable(search);
        List<Entry> found = part.isEmpty()
                ? sorted
                : sorted.stream().filter(entry -> searchable(entry.item().shortId()).contains(part)).toList();
        return new Page(found.stream().skip(offset).limit(limit).toList(), found.size());
    }

    /** Runs the listener on the game's executor whenever the view has changed, once for all changes of a round trip. */
    public void onChange(Runnable listener) {
        listeners.add(listener);
    }

    /** Stops following the storage. The last values remain. */
    @Override
    public void close() {
        onClosed.accept(this);
        listeners.clear();
        follower.close();
    }

    Follower<Item> follower() {
        return follower;
    }

    private static String searchable(String text) {
        return text.toLowerCase(Locale.ROOT).replace(' ', '_');
    }

    private void readAllRegularly() {
        if (!follower.isClosed()) {
            follower.changedAll();
            client.game().executeAfter(READ_ALL_EVERY_MS, this::readAllRegularly);
        }
    }

    private CompletableFuture<?> readAll() {
        List<Item> asked;
        synchronized (this) {
            asked = List.copyOf(spellings.keySet());
        }
        Map<String, Entry> found = new HashMap<>();
        CompletableFuture<?> described = describe(asked);
        // It is read first, so that the pages of a loading node never count as those of a ready one.
        CompletableFuture<Standing> before = client.standing();
        return CompletableFuture.allOf(readPages(null, found), described, before)
                .thenCompose(read -> storage.totals())
                .thenAccept(sums -> {
                    note(before.join());
                    apply(found, true, sums);
                })
                .whenComplete((done, failure) -> {
                    // A node that has never loaded refuses the pages, and its standing says why.
                    if (failure != null) {
                        before.thenAccept(this::note);
                    }
                });
    }

    private synchronized void note(Standing present) {
        hasChanged |= present != standing;
        standing = present;
        if (present != Standing.READY && !isWatchingStanding) {
            watchStanding();
        }
    }

    private synchronized void watchStanding() {
        isWatchingStanding = standing != Standing.READY && !follower.isClosed();
        if (isWatchingStanding) {
            client.game().executeAfter(ASK_STANDING_EVERY_MS, () -> client.standing().whenComplete((present, failure) -> {
                // After a failure the view reads again, which reports it.
                if (present != standing) {
                    follower.changedAll();
                }
                watchStanding();
            }));
        }
    }

    private CompletableFuture<Void> readPages(String after, Map<String, Entry> found) {
        return storage.listByKey(after).thenCompose(page -> {
            page.entries().forEach(entry -> found.put(entry.item().key(), new Entry(entry.item(), entry.quantity())));
            return page.next() == null ? CompletableFuture.completedFuture(null) : readPages(page.next(), found);
        });
    }

    /** Items of the node have changed their quantity, and those of the game need their key. */
    private CompletableFuture<?> read(List<Item> items) {
        Map<String, Entry> found = new HashMap<>();
        CompletableFuture<?> described = describe(items.stream().filter(item -> item.key() == null).toList());
        CompletableFuture<?>[] reads = items.stream()
                .filter(item -> item.key() != null)
                .map(item -> storage.quantity(item).thenAccept(count -> found.put(item.key(), new Entry(item, count))))
                .toArray(CompletableFuture<?>[]::new);
        return storage.totals()
                .thenCombine(CompletableFuture.allOf(described, CompletableFuture.allOf(reads)), (sums, read) -> sums)
                .thenAccept(sums -> apply(found, false, sums));
    }

    /** An item that the node refuses keeps counting 0. */
    private CompletableFuture<?> describe(List<Item> items) {
        return CompletableFuture.allOf(items.stream()
                .map(item -> client.call("describe", Map.of("item", item))
                        .thenAccept(result -> learn(item, Item.fromJson(result.get("item")).key()))
                        .exceptionally(refusal -> null))
                .toArray(CompletableFuture<?>[]::new));
    }

    private synchronized void learn(Item item, String key) {
        if (spellings.containsKey(item)) {
            hasChanged |= !key.equals(spellings.put(item, key)) && byKey.containsKey(key);
        }
    }

    private void apply(Map<String, Entry> found, boolean isAll, Storage.Totals sums) {
        synchronized (this) {
            if (isAll) {
                byKey.forEach((key, gone) -> found.putIfAbsent(key, new Entry(gone.item(), 0)));
            }
            found.forEach(this::put);
            boolean isSame = !hasChanged && sums.equals(totals);
            hasChanged = false;
            totals = sums;
            if (isSame) {
                return;
            }
        }
        listeners.forEach(GameThread::run);
    }

    private void put(String key, Entry entry) {
        Entry kept = entry.quantity() > 0 ? entry : null;
        Entry before = kept == null ? byKey.remove(key) : byKey.put(key, kept);
        if (!Objects.equals(before, kept)) {
            hasChanged = true;
            sorted = null;
        }
        if (!key.endsWith("}")) {
            byId.compute(entry.item().id(), (id, old) -> kept);
            byId.compute(entry.item().shortId(), (id, old) -> kept);
        }
    }
}
