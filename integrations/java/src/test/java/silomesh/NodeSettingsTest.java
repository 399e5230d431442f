package silomesh;

import static org.junit.jupiter.api.Assertions.assertEquals;

import org.junit.jupiter.api.Test;

final class NodeSettingsTest {
    @Test
    void anOptionAndItsVariableBecomeOneLineOfTheOwnersFile() {
        String ofNode = "set `onlyCopy` (`only_copy` in config.json) instead, or the variable SILO_MESH_ONLY_COPY=true";
        assertEquals("set only_copy=true in silo-mesh.properties instead", NodeSettings.inOwnersTerms(ofNode));
    }
}
