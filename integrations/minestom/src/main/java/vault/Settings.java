package vault;

import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.UnknownHostException;
import java.util.Map;
import java.util.Set;
import net.minestom.server.Auth;

/** What an owner can set in the server's variables. integrations/minestom/README.md lists them. */
record Settings(InetSocketAddress address, Auth auth, boolean allowsDrops) {
    static Settings of(Map<String, String> variables) {
        InetAddress host = hostOf(variables.getOrDefault("ADDRESS", "127.0.0.1"));
        String port = variables.getOrDefault("PORT", "25565");
        if (!port.matches("\\d{1,5}") || Integer.parseInt(port) > 65_535) {
            throw new IllegalArgumentException("PORT: a number up to 65535 expected, not " + port);
        }
        String drops = variables.getOrDefault("DROPS", "false");
        if (!drops.matches("true|false")) {
            throw new IllegalArgumentException("DROPS: true or false expected, not " + drops);
        }
        // Without authentication, anybody who reaches the port could log in as any player and take their items.
        String auth = variables.getOrDefault("AUTH", host.isLoopbackAddress() ? "offline" : "mojang");
        return new Settings(
                new InetSocketAddress(host, Integer.parseInt(port)),
                authOf(auth, variables.getOrDefault("FORWARDING_SECRET", "")),
                Boolean.parseBoolean(drops));
    }

    private static InetAddress hostOf(String name) {
        try {
            return InetAddress.getByName(name);
        } catch (UnknownHostException unknown) {
            throw new IllegalArgumentException("ADDRESS: an address of this machine or 0.0.0.0 expected, not " + name);
        }
    }

    private static Auth authOf(String name, String secret) {
        if (name.equals("velocity") && secret.isEmpty()) {
            throw new IllegalArgumentException("AUTH=velocity needs FORWARDING_SECRET, the text of the proxy's forwarding.secret");
        }
        return switch (name) {
            case "offline" -> new Auth.Offline();
            case "mojang" -> new Auth.Online();
            case "velocity" -> new Auth.Velocity(secret);
            case "bungeecord" -> new Auth.Bungee(secret.isEmpty() ? null : Set.of(secret));
            default -> throw new IllegalArgumentException("AUTH: offline, mojang, velocity or bungeecord expected, not " + name);
        };
    }

    /** The secret must not reach a log. */
    @Override
    public String toString() {
        return "Settings[" + address + "]";
    }
}
