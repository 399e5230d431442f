package silomesh;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

/** The list of replaced marks is optional in format 1, because a new format would shut earlier clients out of every save. */
class StampTest {
    private static final String WITHOUT_LIST = "{\"siloMesh\":1,\"mark\":\"mark1:lobby:a\",\"position\":3}";
    private static final String WITH_LIST = "{\"siloMesh\":1,\"mark\":\"mark1:mine:b\",\"position\":0,\"replaced\":[\"mark1:lobby:a\"]}";

    @Test
    void aStampWithoutTheListDescendsOnlyFromItself() {
        Stamp stamp = Stamp.parse(WITHOUT_LIST);
        assertTrue(stamp.descendsFrom("mark1:lobby:a"));
        assertFalse(stamp.descendsFrom("mark1:mine:b"));
    }

    @Test
    void theNumberIsOptionalAndSurvivesBeingStored() {
        assertNull(Stamp.parse(WITHOUT_LIST).number());
        Stamp stamp = Stamp.parse("{\"siloMesh\":1,\"mark\":\"mark1:mine:b\",\"position\":0,\"number\":\"0123456789ab:7\"}");
        assertEquals("0123456789ab:7", Stamp.parse(stamp.bytes()).number());
    }

    @Test
    void untoldCorrectionsAreOptionalAndSurviveBeingStored() {
        assertEquals(Map.of(), Stamp.parse(WITHOUT_LIST).untold());
        Stamp stamp = Stamp.parse("{\"siloMesh\":1,\"mark\":\"mark1:mine:b\",\"position\":0,\"untold\":[[{\"key\":\"a:gem\",\"id\":\"a:gem\",\"shortId\":\"a:gem\"},-3]]}");
        assertEquals(Map.of(Item.of("a:gem"), -3L), Stamp.parse(stamp.bytes()).untold());
    }

    @Test
    void theListSurvivesBeingStored() {
        Stamp stamp = Stamp.parse(WITH_LIST);
        assertEquals(List.of("mark1:lobby:a"), stamp.replaced());
        assertEquals(stamp, Stamp.parse(stamp.bytes()));
    }
}
