package silomesh;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.function.BooleanSupplier;
import org.junit.jupiter.api.Test;

/** The synchronous view of a storage. */
final class ViewTest extends NodeFixture {
    private static final Item ORE = Item.of("Ore_Iron");

    @Test
    void followsItsStorage() throws Exception {
        Storage storage = mesh.storage("view");
        for (int kind = 1; kind <= 300; kind++) {
            storage.deposit(Item.of("Rock_" + kind), kind);
        }
        storage.deposit(ORE, 1_000);
        StorageView view = storage.view();
        await(view.ready());
        StorageView.Page page = view.page("ROCK 29", 1, 2);
        assertEquals(List.of(1_000L, 301L, 11, List.of("Rock_298", "Rock_297")),
                List.of(view.quantity(ORE), view.totals().kinds(), page.total(), idsOf(page)),
                "a view reads all pages, and gives ids back as they were written");

        Item sword = Item.of("sword", Map.of("damage", 5));
        mesh.storage("other").deposit(ORE, 7);
        storage.take(ORE, 1_000);
        storage.deposit(Item.of("sword[damage=5]"), 400);
        until(view, () -> view.quantity(sword) == 400 && view.quantity(ORE) == 0);
        assertEquals(List.of(List.of("sword", "Rock_300"), 301L),
                List.of(idsOf(view.page(null, 0, 2)), view.totals().kinds()),
                "it follows changes, under any spelling");

        view.close();
        StorageView second = storage.view();
        storage.deposit(ORE, 1);
        until(second, () -> second.quantity(ORE) == 1);
        assertEquals(0L, view.quantity(ORE), "a closed view keeps its values");
        storage.deposit(ORE, Long.MAX_VALUE);
        until(second, () -> second.quantity(ORE) > 1);
        assertEquals(List.of(Long.MAX_VALUE, Long.MAX_VALUE), List.of(second.quantity(ORE), second.totals().items()),
                "a quantity beyond a long reads as the largest");
        second.close();
    }

    @Test
    void saysThatItsNodeIsLoadingUntilThatIsReady() throws Exception {
        command("loading");
        StorageView view = mesh.storage("loading").view();
        await(view.ready());
        assertEquals(List.of(Standing.LOADING, Standing.LOADING), List.of(view.standing(), await(mesh.standing())));
        command("ready");
        until(view, () -> view.standing() == Standing.READY);
        Map<String, Object> ofLoadingNode = Map.of("reason", "rights-unreachable", "message", "", "loading", true);
        Shortfall plain = new Shortfall(Shortfall.Reason.RIGHTS_UNREACHABLE, "", List.of());
        assertEquals(List.of(true, false), List.of(Shortfall.fromJson(ofLoadingNode).isLoading(), plain.isLoading()));
        Storage.Page partial = Storage.pageOf(Map.of("entries", List.of(), "total", 0L, "incomplete", true));
        Storage.Page whole = await(mesh.storage("loading").list(null, 1, null));
        assertEquals(List.of(true, false), List.of(partial.isIncomplete(), whole.isIncomplete()));
    }

    /** A record pattern names every component, so a further one breaks a game's source. */
    @Test
    void releasedRecordsKeepTheirComponents() {
        assertEquals(3, Shortfall.class.getRecordComponents().length);
        assertEquals(3, Storage.Page.class.getRecordComponents().length);
    }

    private List<String> idsOf(StorageView.Page page) {
        return page.entries().stream().map(entry -> entry.item().shortId()).toList();
    }

    private void until(StorageView view, BooleanSupplier holds) throws Exception {
        CompletableFuture<Void> reached = new CompletableFuture<>();
        view.onChange(() -> {
            if (holds.getAsBoolean()) {
                reached.complete(null);
            }
        });
        await(reached);
    }
}
