package silomesh;

import java.util.Map;
import java.util.Optional;

/**
 * The result of a take.
 *
 * @param amount how many items moved
 * @param shortfall why that is fewer than were asked for
 */
public record Taken(long amount, Optional<Shortfall> shortfall) {
    static Taken fromJson(Map<String, Object> result) {
        return new Taken(
                Json.quantity(result, "amount"),
                Optional.ofNullable(Json.object(result.get("shortfall"))).map(Shortfall::fromJson));
    }
}
