package silomesh;

import java.io.IOException;
import java.net.BindException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.util.concurrent.ThreadLocalRandom;

/**
 * Chooses a loopback port for a process that binds it later, and again after each restart. The system's own choice is an
 * ephemeral port, which any outgoing connection can take in between.
 */
final class LastingPort {
    /** The range lies below the ephemeral ports of Linux, macOS and Windows, and below the usual ones of games. */
    private static final int FIRST = 12_000;
    private static final int END = 19_000;
    private static final int MOST_TRIES = 1_000;

    private LastingPort() {}

    static int choose() throws IOException {
        return choose(FIRST, END);
    }

    static int choose(int first, int end) throws IOException {
        BindException refusal = null;
        for (int tries = 0; tries < MOST_TRIES; tries++) {
            int port = ThreadLocalRandom.current().nextInt(first, end);
            try (ServerSocket free = new ServerSocket(port, 1, InetAddress.getByName("127.0.0.1"))) {
                return free.getLocalPort();
            } catch (BindException taken) {
                refusal = taken;
            }
        }
        throw new IOException("the node needs a free port of 127.0.0.1 from " + first + " to " + (end - 1), refusal);
    }
}
