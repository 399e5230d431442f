package silomesh;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import org.junit.jupiter.api.Test;

final class LastingPortTest {
    @Test
    void aPortIsNotEphemeralAndIsNotChosenWhileItIsTaken() throws Exception {
        int port = LastingPort.choose();
        assertTrue(port < 32_768, "no outgoing connection gets port " + port);
        try (ServerSocket taken = new ServerSocket(port, 1, InetAddress.getByName("127.0.0.1"))) {
            IOException failure = assertThrows(IOException.class, () -> LastingPort.choose(taken.getLocalPort(), port + 1));
            assertEquals("the node needs a free port of 127.0.0.1 from " + port + " to " + port, failure.getMessage());
        }
    }
}
