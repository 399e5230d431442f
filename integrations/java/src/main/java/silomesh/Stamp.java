package silomesh;

import java.nio.charset.StandardCharsets;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;

/**
 * What a session stores beside an inventory. Together they match the storages as of the position.
 *
 * @param mark the node's name for the session, or null in a save that never had one
 * @param position how far the inventory and the account include the session's moves
 * @param isClosed whether the session ended there with no move in flight
 * @param isTorn whether the inventory was being changed, so that the two may not match
 * @param account the items that the inventory is owed, or owes if negative; it includes those offered in flight
 * @param carried the marks of sessions that were taken over, and that their servers have yet to reconcile
 * @param holder the client that has the save open and closes it on request, or null; earlier clients ignore it
 * @param replaced in a store, the last mark that the save has had of each other server, newest first; earlier clients drop them
 * @param number the node's count of the save's sessions, by which every server tells an older copy; or null
 * @param untold the corrections that have entered the account while the player was away; earlier clients drop them
 */
record Stamp(
        String mark,
        Long position,
        boolean isClosed,
        boolean isTorn,
        Map<Item, Long> account,
        List<String> carried,
        Map<String, Object> holder,
        List<String> replaced,
        String number,
        Map<Item, Long> untold) {
    private static final long VERSION = 1;
    /** Earlier clients would drop the carried marks, so a stamp that has any is in a format that they refuse. */
    private static final long CARRYING_VERSION = 2;
    /**
     * The version of the fields that a client may drop without harm, so that it can still load a stamp with a later one. Version 1
     * adds {@code number} and {@code untold}.
     */
    private static final long MINOR_VERSION = 1;
    private static final int MOST_REPLACED = 8;

    Stamp(String mark, Long position, boolean isClosed, boolean isTorn, Map<Item, Long> account, List<String> carried,
            String number) {
        this(mark, position, isClosed, isTorn, account, carried, null, List.of(), number, Map.of());
    }

    static Stamp parse(byte[] bytes) {
        return parse(new String(bytes, StandardCharsets.UTF_8));
    }

    /** Reads a stamp, the bare mark of a checkpoint, or null. */
    static Stamp parse(String text) {
        if (text == null || text.isEmpty() || text.startsWith("mark1:")) {
            return new Stamp(text == null || text.isEmpty() ? null : text, null, false, false, Map.of(), List.of(), null);
        }
        long version;
        try {
            Map<String, Object> fields = Json.object(Json.parse(text));
            version = (Long) fields.get("siloMesh");
            if (version == VERSION || version == CARRYING_VERSION) {
                return of(fields);
            }
        } catch (RuntimeException malformed) {
            throw SiloMeshException.refused("SAVE_DAMAGED", "the stamp is truncated or altered; restore the save");
        }
        throw SiloMeshException.refused("INVALID_ARGUMENT", "the stamp has format " + version + "; upgrade the client");
    }

    /** Whether the session that wrote it may still be playing. */
    boolean isInUse() {
        return mark != null && !isClosed;
    }

    /** The server that has made a mark. */
    static String serverOf(String mark) {
        return mark.substring(mark.indexOf("mark1:")).split(":")[1];
    }

    /** Whether its own mark, or one that it carries, is of this server. */
    boolean names(String server) {
        return serverOf(mark).equals(server) || carried.stream().map(Stamp::serverOf).anyMatch(server::equals);
    }

    /** Whether the session with this checkpoint is known to have written this save, or one that has led to it. */
    boolean descendsFrom(String checkpoint) {
        return Stream.of(List.of(mark), carried, replaced).flatMap(List::stream).anyMatch(each -> each.endsWith(checkpoint));
    }

    /** This stamp as the successor of a loaded one, which lets the earlier servers tell it from an old copy. */
    Stamp replacing(Stamp loaded) {
        List<String> earlier = Stream.concat(Stream.ofNullable(loaded.mark), loaded.replaced.stream())
                .filter(each -> !serverOf(each).equals(serverOf(mark)))
                .limit(MOST_REPLACED)
                .toList();
        return new Stamp(mark, position, isClosed, isTorn, account, carried, holder, earlier, number, untold);
    }

    /** The fields by which {@code saves.open} knows this save. */
    Map<String, Object> openingOf(Scope scope) {
        return Json.fields(
                "scope", scope,
                "mark", mark,
                "position", position,
                "closed", isClosed,
                "number", number,
                "carried", carried.isEmpty() ? null : carried);
    }

    Stamp heldBy(Map<String, Object> client) {
        return new Stamp(mark, position, isClosed, isTorn, account, carried, client, replaced, number, untold);
    }

    Stamp withUntold(Map<Item, Long> corrections) {
        return new Stamp(mark, position, isClosed, isTorn, account, carried, holder, replaced, number, corrections);
    }

    byte[] bytes() {
        return text().getBytes(StandardCharsets.UTF_8);
    }

    String text() {
        return Json.write(Json.fields(
                "siloMesh", carried.isEmpty() ? VERSION : CARRYING_VERSION,
                "minor", number == null && untold.isEmpty() ? null : MINOR_VERSION,
                "mark", mark,
                "position", position,
                "closed", isClosed ? true : null,
                "torn", isTorn ? true : null,
                "carried", carried.isEmpty() ? null : carried,
                "holder", holder,
                "number", number,
                "replaced", replaced.isEmpty() ? null : replaced,
                "untold", entriesOf(untold),
                "account", entriesOf(account)));
    }

    private static List<List<Object>> entriesOf(Map<Item, Long> amounts) {
        return amounts.isEmpty()
                ? null
                : amounts.entrySet().stream().map(entry -> List.<Object>of(entry.getKey(), entry.getValue())).toList();
    }

    private static Map<Item, Long> amountsOf(Object entries) {
        Map<Item, Long> amounts = new LinkedHashMap<>();
        for (Object each : entries == null ? List.of() : (List<?>) entries) {
            List<?> entry = (List<?>) each;
            book(amounts, Item.fromJson(entry.get(0)), (Long) entry.get(1));
        }
        return amounts;
    }

    /** Adds to an entry, and removes it at 0. */
    static void book(Map<Item, Long> account, Item item, long amount) {
        account.compute(item, (same, before) -> {
            long sum = Math.addExact(before == null ? 0 : before, amount);
            return sum == 0 ? null : sum;
        });
    }

    private static Stamp of(Map<String, Object> fields) {
        Map<Item, Long> account = amountsOf(fields.get("account"));
        String mark = fields.get("mark").toString();
        boolean isClosed = Boolean.TRUE.equals(fields.get("closed"));
        boolean isCarrying = fields.get("siloMesh").equals(CARRYING_VERSION);
        List<String> carried = isCarrying ? Json.strings(fields.get("carried")) : List.of();
        long position = (long) fields.get("position");
        Map<String, Object> holder = Json.object(fields.get("holder"));
        List<String> replaced = Json.strings(fields.getOrDefault("replaced", List.of()));
        String number = (String) fields.get("number");
        Map<Item, Long> untold = amountsOf(fields.get("untold"));
        return new Stamp(mark, position, isClosed, fields.containsKey("torn"), account, carried, holder, replaced, number, untold);
    }
}
