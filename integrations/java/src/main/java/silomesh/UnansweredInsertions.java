package silomesh;

import java.util.HashSet;
import java.util.List;
import java.util.Set;

/**
 * The withheld insertions of one request. A game can save them only once it has the answer, so a take of the same request would
 * wait for them in vain, and goes into the next one.
 */
final class UnansweredInsertions {
    /** Items of one id in a storage, which is null if only the node knows it. Equal places may be different items, which costs a request. */
    record Place(String storage, String id) {
        static List<Place> of(String storage, Set<Item> items) {
            return items.stream().map(item -> new Place(storage, item.shortId())).toList();
        }
    }

    private static final List<String> WAITING = List.of("{\"op\":\"take\"", "{\"op\":\"trade\"", "{\"op\":\"batch\"");

    private final Set<Place> places = new HashSet<>();

    void add(Lane.Receiver receiver) {
        places.addAll(receiver.withheld());
    }

    boolean mayHoldUp(String operation, Lane.Receiver receiver) {
        if (places.isEmpty() || WAITING.stream().noneMatch(operation::startsWith)) {
            return false;
        }
        List<Place> awaited = receiver.awaited();
        return awaited == null
                || awaited.stream().anyMatch(place -> places.contains(place) || places.contains(new Place(null, place.id())));
    }
}
