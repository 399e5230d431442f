import java.net.URI;
import java.nio.file.Path;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import silomesh.InventorySession;
import silomesh.Item;
import silomesh.Scope;
import silomesh.SiloMeshClient;

/**
 * A plugin written against a0ff3de7. Without a stamp it saves a player who is owed gold, makes one more move, and dies.
 * With that stamp it logs the player in again.
 */
final class StampedPlayer {
    private static final Item GOLD = Item.of("minecraft:gold");
    private static SiloMeshClient mesh;

    public static void main(String[] words) throws Exception {
        mesh = new SiloMeshClient(URI.create(words[0]), Path.of(words[1]), "test", ClientTest.GAME);
        await(mesh.connect());
        String stamp = words.length > 2 ? words[2] : null;
        Pocket pocket = new Pocket(stamp == null ? Map.of() : Map.of(GOLD.text(), 4L));
        InventorySession session = InventorySession.open(mesh, Scope.player("steve"), stamp, pocket);
        await(session.ready());
        if (stamp == null) {
            var taken = session.storage("vault").take(GOLD, 10);
            pocket.size = 4;
            await(taken);
            System.out.println(pocket.stamp);
            await(session.storage("vault").insert(GOLD, 3));
        } else {
            System.out.println(pocket.count(GOLD));
        }
        Runtime.getRuntime().halt(0);
    }

    private static <T> T await(CompletableFuture<T> future) throws Exception {
        mesh.flush();
        return ClientTest.GAME.await(future, ClientTest.PATIENCE);
    }
}
