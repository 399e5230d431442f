package silomesh;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.sql.SQLException;
import java.util.List;
import org.junit.jupiter.api.Test;

final class JdbcUrlTest {
    @Test
    void findsAPasswordBeforeTheHostWhateverItContains() {
        for (String password : List.of("secret", "sec?ret", "?", "12?34", "a?b=c", "a/b?c", "a@b", "a:b", "1234", "12/34")) {
            assertTrue(JdbcUrl.hasUserInfo("jdbc:postgresql://game:" + password + "@host/g"), password);
            assertTrue(JdbcUrl.hasUserInfo("jdbc:mariadb://game:" + password + "@host:3306/g"), password);
        }
    }

    @Test
    void refusesAPasswordInsideTheUsersNameBeforeADriverCanLogIt() {
        for (String user : List.of("ann,password=sesame", "ann pwd=sesame")) {
            JdbcUrl url = new JdbcUrl("jdbc:missing://127.0.0.1/game?user=" + user, null);
            String message = assertThrows(SQLException.class, url::call).getMessage();
            assertTrue(message.contains("inside the name of its user") && !message.contains("sesame"), message);
        }
    }

    @Test
    void allowsAnAtSignInAParameter() {
        for (String place : List.of("h/g", "h:1/g", "h:1", "h:1,i:2/g", "h,i:2/g", "[::1]:1/g", "address=(host=::1)/g")) {
            assertFalse(JdbcUrl.hasUserInfo("jdbc:mariadb://" + place + "?user=a@b&password=c:d@e"), place);
        }
    }
}
