package vault;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.net.InetSocketAddress;
import java.util.List;
import java.util.Map;
import net.minestom.server.Auth;
import org.junit.jupiter.api.Test;

final class SettingsTest {
    @Test
    void onlyLoopbackAuthenticatesNobodyByDefault() {
        assertEquals(new Settings(new InetSocketAddress("127.0.0.1", 25565), new Auth.Offline(), false), Settings.of(Map.of()));
        assertEquals(Auth.Online.class, Settings.of(Map.of("ADDRESS", "0.0.0.0")).auth().getClass());
        assertEquals(new Auth.Velocity("key"), Settings.of(Map.of("AUTH", "velocity", "FORWARDING_SECRET", "key")).auth());
        assertEquals(new Auth.Bungee(), Settings.of(Map.of("AUTH", "bungeecord")).auth());
    }

    @Test
    void aWrongValueStopsTheStart() {
        for (var wrong : List.of(Map.of("PORT", "70000"), Map.of("AUTH", "none"), Map.of("AUTH", "velocity"), Map.of("DROPS", "yes"))) {
            assertThrows(IllegalArgumentException.class, () -> Settings.of(wrong));
        }
    }
}
