package vault;

import static org.junit.jupiter.api.Assertions.assertAll;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertSame;

import java.net.InetSocketAddress;
import java.net.SocketAddress;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.UUID;
import net.minestom.server.MinecraftServer;
import net.minestom.server.entity.Player;
import net.minestom.server.event.player.PlayerSpawnEvent;
import net.minestom.server.network.packet.server.SendablePacket;
import net.minestom.server.network.player.GameProfile;
import net.minestom.server.network.player.PlayerConnection;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import silomesh.EmbeddedNode;
import silomesh.InventorySession;
import silomesh.SaveStore;
import silomesh.SiloMeshClient;
import silomesh.TickExecutor;

final class VaultTest {
    private static final class Silent extends PlayerConnection {
        @Override
        public void sendPacket(SendablePacket packet) {}

        @Override
        public SocketAddress getRemoteAddress() {
            return InetSocketAddress.createUnresolved("localhost", 0);
        }
    }

    @Test
    void aConnectionHasOneSessionAndALostOneHasNone(@TempDir Path folder) throws Exception {
        MinecraftServer.init();
        try (EmbeddedNode node = EmbeddedNode.start(folder, EmbeddedNode.FOUND)) {
            TickExecutor game = new TickExecutor();
            SiloMeshClient mesh = node.client("vault", game);
            game.await(mesh.connect(), Duration.ofMinutes(2));
            Vault vault = new Vault(mesh, SaveStore.folder(folder.resolve("players")), List.of());
            Player stays = new Player(new Silent(), new GameProfile(UUID.randomUUID(), "ann"));
            Player leaves = new Player(new Silent(), new GameProfile(UUID.randomUUID(), "bob"));

            spawn(stays);
            InventorySession session = vault.sessions.get(stays);
            spawn(stays);
            leaves.getPlayerConnection().disconnect();
            spawn(leaves);
            assertAll(() -> assertSame(session, vault.sessions.get(stays)), () -> assertNull(vault.sessions.get(leaves)));
            session.close();
        }
    }

    private static void spawn(Player player) {
        var world = MinecraftServer.getInstanceManager().createInstanceContainer();
        MinecraftServer.getGlobalEventHandler().call(new PlayerSpawnEvent(player, world, true));
    }
}
