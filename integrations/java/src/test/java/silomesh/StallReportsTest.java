package silomesh;

import static org.junit.jupiter.api.Assertions.assertTrue;

import java.lang.management.ManagementFactory;
import java.util.HashSet;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

final class StallReportsTest {
    private static final int TRANSFERS = 500;

    /** The default executor of futures starts a thread for each task only on a machine with at most two cores. */
    @Test
    @Timeout(120)
    void thePausesBetweenReportsStartNoThreadEach() throws Exception {
        StallReports reports = new StallReports();
        long before = ManagementFactory.getThreadMXBean().getTotalStartedThreadCount();
        Set<String> reported = new HashSet<>();
        Set<String> reportedAgain = new HashSet<>();
        while (reportedAgain.size() < TRANSFERS) {
            for (int index = 0; index < TRANSFERS; index++) {
                String transfer = "transfer-" + index;
                reports.add(transfer, () -> {
                    if (!reported.add(transfer)) {
                        reportedAgain.add(transfer);
                    }
                    return CompletableFuture.completedFuture(null);
                });
            }
            Thread.sleep(100);
        }
        long started = ManagementFactory.getThreadMXBean().getTotalStartedThreadCount() - before;
        assertTrue(started < TRANSFERS / 2, started + " threads were started");
    }
}
