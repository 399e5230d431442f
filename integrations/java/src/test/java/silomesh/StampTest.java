package silomesh;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

/** Later fields are optional in format 1, because a new format would shut earlier clients out of every save. */
class StampTest {
    private static final String WITHOUT_LIST = "{\"siloMesh\":1,\"mark\":\"mark1:lobby:a\",\"position\":3}";
    private static final String WITH_LIST = "{\"siloMesh\":1,\"mark\":\"mark1:mine:b\",\"position\":0,\"replaced\":[\"mark1:lobby:a\"]}";
    /** Saves hold this text, so it never changes. */
    private static final String MINOR_1 = """
            {"siloMesh":1,"minor":1,"mark":"mark1:mine:b","position":0,"number":"0123456789ab:7",\
            "untold":[[{"key":"a:gem","id":"a:gem","shortId":"a:gem"},-3]]}""";

    @Test
    void aStampWithoutTheListDescendsOnlyFromItself() {
        Stamp stamp = Stamp.parse(WITHOUT_LIST);
        assertTrue(stamp.descendsFrom("mark1:lobby:a"));
        assertFalse(stamp.descendsFrom("mark1:mine:b"));
    }

    @Test
    void minorVersion1AddsTheNumberAndTheUntoldCorrections() {
        Stamp stamp = Stamp.parse(MINOR_1);
        assertEquals(List.of("0123456789ab:7", Map.of(Item.of("a:gem"), -3L)), List.of(stamp.number(), stamp.untold()));
        assertEquals(MINOR_1, stamp.text());
    }

    @Test
    void aStampWithoutThoseFieldsKeepsItsText() {
        Stamp stamp = Stamp.parse(WITHOUT_LIST);
        assertNull(stamp.number());
        assertEquals(List.of(Map.of(), WITHOUT_LIST), List.of(stamp.untold(), stamp.text()));
    }

    @Test
    void theListSurvivesBeingStored() {
        Stamp stamp = Stamp.parse(WITH_LIST);
        assertEquals(List.of("mark1:lobby:a"), stamp.replaced());
        assertEquals(stamp, Stamp.parse(stamp.bytes()));
    }
}
