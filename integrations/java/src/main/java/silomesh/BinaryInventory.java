package silomesh;

import java.nio.charset.StandardCharsets;

/**
 * An inventory that keeps its stamp as bytes, for an engine whose strings are bounded, as those of NBT are.
 *
 * <p>Debts of large items can make a stamp outgrow the 65,535 bytes of an NBT string. With a text stamp, a session
 * therefore takes no further kind of item once another debt might not fit.
 */
public interface BinaryInventory extends Inventory {
    /** Like {@link Inventory#keep}. The bytes are the stamp's text in UTF-8, so either form can be opened later. */
    void keep(byte[] stamp);

    @Override
    default void keep(String stamp) {
        keep(stamp.getBytes(StandardCharsets.UTF_8));
    }
}
