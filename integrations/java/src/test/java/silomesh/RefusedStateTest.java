package silomesh;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.net.ConnectException;
import java.net.SocketTimeoutException;
import java.nio.channels.UnresolvedAddressException;
import java.sql.SQLException;
import java.util.List;
import org.junit.jupiter.api.Test;

final class RefusedStateTest {
    @Test
    void anOutageIsNoRefusedState() {
        List<Throwable> outages = List.of(
                new SocketTimeoutException(),
                new UnresolvedAddressException(),
                new IOException(new ConnectException().initCause(new UnresolvedAddressException())),
                new SQLException("the connection has failed", "08001", new UnresolvedAddressException()),
                new SQLException("database is not accepting commands to avoid wraparound data loss", "54000"));
        outages.forEach(outage -> assertFalse(RefusedState.isOfContent(outage), outage.toString()));
    }

    @Test
    void aRejectedContentOrSizeIs() {
        List<Throwable> refusals = List.of(
                new IOException(new IllegalArgumentException("the book is too long")),
                new SQLException("value too long", "22001"),
                new SQLException("stack depth limit exceeded", "54001"),
                new SQLException("the packet is too large", "08S01", 1_153));
        refusals.forEach(refusal -> assertTrue(RefusedState.isOfContent(refusal), refusal.toString()));
    }
}
