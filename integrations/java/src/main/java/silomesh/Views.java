package silomesh;

import java.text.Normalizer;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** The open views of a client. They share one subscription, since each would occupy a request slot of the node. */
final class Views {
    private static final List<String> TYPES = List.of("STORAGE_DEPOSIT", "STORAGE_WITHDRAW");

    /** The node reports names in Unicode normal form C. */
    private record Place(String id, String world) {
        Place {
            id = Normalizer.normalize(id, Normalizer.Form.NFC);
            world = world == null ? null : Normalizer.normalize(world, Normalizer.Form.NFC);
        }
    }

    private final SiloMeshClient client;
    private final Map<Place, List<StorageView>> open = new HashMap<>();
    private Subscription subscription;

    Views(SiloMeshClient client) {
        this.client = client;
    }

    synchronized StorageView open(Storage storage, String id, String world) {
        if (subscription == null || subscription.isClosed()) {
            subscription = client.listen(TYPES, null, this::route);
        }
        Place place = new Place(id, world);
        StorageView view = new StorageView(client, storage, closed -> remove(place, closed));
        open.computeIfAbsent(place, first -> new ArrayList<>()).add(view);
        return view;
    }

    synchronized List<StorageView> all() {
        return open.values().stream().flatMap(List::stream).toList();
    }

    /** The subscription outlasts the last view, because players open and close windows all the time. */
    private synchronized void remove(Place place, StorageView view) {
        open.computeIfPresent(place, (same, views) -> views.remove(view) && views.isEmpty() ? null : views);
    }

    private synchronized void route(MeshEvent event) {
        if (event.type().equals("STORAGE_SYNC_FULL")) {
            all().forEach(view -> view.follower().changedAll());
        } else if (event.item() != null) {
            Place place = new Place(event.entityId(), (String) event.fields().get("world"));
            open.getOrDefault(place, List.of()).forEach(view -> view.follower().changed(event.item()));
        }
    }
}
