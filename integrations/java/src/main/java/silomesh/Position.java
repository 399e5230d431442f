package silomesh;

import java.util.Map;

/**
 * A block in a world.
 *
 * @param x east
 * @param y up
 * @param z south
 */
public record Position(int x, int y, int z) {
    /** Packs the position. Keys are distinct while x and z each span 2^26 blocks at most, and y 4,096. */
    public long toKey() {
        return Math.floorMod(x, 1L << 26) << 38 | Math.floorMod(z, 1L << 26) << 12 | Math.floorMod(y, 1L << 12);
    }

    Map<String, Object> toJson() {
        return Map.of("x", x, "y", y, "z", z);
    }
}
