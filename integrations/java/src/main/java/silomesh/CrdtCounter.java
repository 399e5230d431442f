package silomesh;

import java.util.HashMap;
import java.util.Map;

/**
 * An immutable counter for a game's own data, whose copies can be merged in any order and any number of times. Two
 * servers can both withdraw its last unit, so keep items in a {@link Storage} instead.
 *
 * @param deposits the total that each server has added, by its id
 * @param withdrawals the total that each server has subtracted
 */
public record CrdtCounter(Map<String, Long> deposits, Map<String, Long> withdrawals) {
    /** Copies the maps, and refuses a negative total. */
    public CrdtCounter {
        deposits = Map.copyOf(deposits);
        withdrawals = Map.copyOf(withdrawals);
        deposits.values().forEach(CrdtCounter::requireNotNegative);
        withdrawals.values().forEach(CrdtCounter::requireNotNegative);
    }

    /** A counter at 0. */
    public CrdtCounter() {
        this(Map.of(), Map.of());
    }

    /** This counter after a server has added to it. Each server must change only its own share, in its latest copy. */
    public CrdtCounter deposit(String serverId, long amount) {
        return new CrdtCounter(added(deposits, serverId, amount), withdrawals);
    }

    /** This counter after a server has subtracted from it. */
    public CrdtCounter withdraw(String serverId, long amount) {
        return new CrdtCounter(deposits, added(withdrawals, serverId, amount));
    }

    /** All deposits less all withdrawals. It throws ArithmeticException if either sum exceeds a long. */
    public long value() {
        return sum(deposits) - sum(withdrawals);
    }

    /** The counter with the larger of the two totals of each server. */
    public CrdtCounter merge(CrdtCounter other) {
        return new CrdtCounter(larger(deposits, other.deposits), larger(withdrawals, other.withdrawals));
    }

    private static Map<String, Long> added(Map<String, Long> totals, String serverId, long amount) {
        requireNotNegative(amount);
        Map<String, Long> result = new HashMap<>(totals);
        result.merge(serverId, amount, Math::addExact);
        return result;
    }

    private static Map<String, Long> larger(Map<String, Long> one, Map<String, Long> other) {
        Map<String, Long> result = new HashMap<>(one);
        other.forEach((serverId, total) -> result.merge(serverId, total, Math::max));
        return result;
    }

    private static long sum(Map<String, Long> totals) {
        return totals.values().stream().reduce(0L, Math::addExact);
    }

    private static void requireNotNegative(long amount) {
        if (amount < 0) {
            throw new IllegalArgumentException("an amount of 0 or more expected, not " + amount);
        }
    }
}
