package silomesh;

import java.util.Map;
import java.util.UUID;

/** An anchor or a transfer, on which all servers agree. */
public sealed interface Entity permits Anchor, Transfer, ContainerTransfer {
    /** The game chooses it, which makes a repeated creation harmless. */
    UUID id();

    /** The game's own texts, numbers and booleans. Whole numbers come back as {@code Long}. */
    Map<String, Object> metadata();

    /** It grows with every change, and is 0 until the entity has been created. */
    long version();
}
