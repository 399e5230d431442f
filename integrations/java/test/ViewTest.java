import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.function.BooleanSupplier;
import silomesh.Item;
import silomesh.SiloMeshClient;
import silomesh.Storage;
import silomesh.StorageView;

/** The synchronous view of a storage. */
final class ViewTest {
    private static final Item ORE = Item.of("Ore_Iron");

    private ViewTest() {}

    static void run(SiloMeshClient mesh) throws Exception {
        Storage storage = mesh.storage("view");
        for (int kind = 1; kind <= 300; kind++) {
            storage.deposit(Item.of("Rock_" + kind), kind);
        }
        storage.deposit(ORE, 1_000);
        StorageView view = storage.view();
        ClientTest.await(view.ready());
        StorageView.Page page = view.page("ROCK 29", 1, 2);
        ClientTest.check("a view reads all pages, and gives ids back as they were written",
                List.of(view.quantity(ORE), view.totals().kinds(), page.total(), idsOf(page)),
                List.of(1_000L, 301L, 11, List.of("Rock_298", "Rock_297")));

        Item sword = Item.of("sword", Map.of("damage", 5));
        mesh.storage("other").deposit(ORE, 7);
        storage.take(ORE, 1_000);
        storage.deposit(Item.of("sword[damage=5]"), 400);
        until(view, () -> view.quantity(sword) == 400 && view.quantity(ORE) == 0);
        ClientTest.check("it follows changes, under any spelling",
                List.of(idsOf(view.page(null, 0, 2)), view.totals().kinds()),
                List.of(List.of("sword", "Rock_300"), 301L));

        view.close();
        StorageView second = storage.view();
        storage.deposit(ORE, 1);
        until(second, () -> second.quantity(ORE) == 1);
        ClientTest.check("a closed view keeps its values", view.quantity(ORE), 0L);
        storage.deposit(ORE, Long.MAX_VALUE);
        until(second, () -> second.quantity(ORE) > 1);
        ClientTest.check("a quantity beyond a long reads as the largest",
                List.of(second.quantity(ORE), second.totals().items()), List.of(Long.MAX_VALUE, Long.MAX_VALUE));
        second.close();
    }

    private static List<String> idsOf(StorageView.Page page) {
        return page.entries().stream().map(entry -> entry.item().shortId()).toList();
    }

    private static void until(StorageView view, BooleanSupplier holds) throws Exception {
        CompletableFuture<Void> reached = new CompletableFuture<>();
        view.onChange(() -> {
            if (holds.getAsBoolean()) {
                reached.complete(null);
            }
        });
        ClientTest.await(reached);
    }
}
