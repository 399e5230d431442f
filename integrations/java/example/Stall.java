import java.util.Map;
import java.util.concurrent.CompletableFuture;
import silomesh.InventorySession;
import silomesh.Item;
import silomesh.SiloMeshClient;

/**
 * A trade between two players, through two storages of the seller. Items never go from one inventory straight into another,
 * because a crash between the two saves would double or lose them.
 */
public record Stall(SiloMeshClient mesh, String owner, InventorySession seller) {
    private static final int PAGE_SIZE = 256;

    /** Sells goods once both players have agreed. With an empty price, they are a gift. Make one sale at a time. */
    public CompletableFuture<Void> sell(Map<Item, Long> goods, InventorySession buyer, Map<Item, Long> price) {
        return seller.storage("stall:" + owner).trade(goods, Map.of())
                .thenCompose(inserted -> seller.save())
                .thenCompose(saved -> buyer.storage("stall:" + owner).trade(price, goods, "mailbox:" + owner))
                .thenCompose(traded -> buyer.save())
                .thenCompose(saved -> collect("mailbox:" + owner, null));
    }

    /** Fetches unsold goods and payments. Call it at each login, and after a sale has failed. */
    public CompletableFuture<Void> collectAll() {
        return collect("stall:" + owner, null).thenCompose(done -> collect("mailbox:" + owner, null));
    }

    /** What does not fit into the inventory, or is out of reach, stays for the next time. */
    private CompletableFuture<Void> collect(String storage, String after) {
        return mesh.storage(storage).list(null, PAGE_SIZE, after).thenCompose(page -> {
            CompletableFuture<Void> taken = CompletableFuture.allOf(page.entries().stream()
                    .filter(entry -> entry.quantity() > 0)
                    .map(entry -> seller.storage(storage).take(entry.item(), entry.quantity()))
                    .toArray(CompletableFuture<?>[]::new));
            return page.next() == null ? taken : taken.thenCompose(done -> collect(storage, page.next()));
        });
    }
}
