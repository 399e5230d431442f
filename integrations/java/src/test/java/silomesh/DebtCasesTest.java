package silomesh;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.TestFactory;

/** The cases that the library and the Luanti mod run too. A slot holds ten items of one kind. */
final class DebtCasesTest {
    private static final long STACK = 10;

    private record Slots(Map<Item, Long> items, long slots, Object quirk) implements ItemContainer {
        @Override
        public long count(Item item) {
            return items.getOrDefault(item, 0L);
        }

        @Override
        public long extract(Item item, long most) {
            Stamp.book(items, item, -most);
            return most;
        }

        @Override
        public long insert(Item item, long most) {
            failAt("throws-before");
            long used = items.keySet().stream()
                    .filter(other -> !other.equals(item))
                    .mapToLong(other -> (count(other) + STACK - 1) / STACK)
                    .sum();
            long added = Math.min(most, (slots - used) * STACK - count(item));
            Stamp.book(items, item, added);
            failAt("throws-after");
            return "impossible-result".equals(quirk) ? -1 : added;
        }

        private void failAt(String moment) {
            if (moment.equals(quirk)) {
                throw new IllegalStateException("the inventory fails on purpose");
            }
        }
    }

    @TestFactory
    Stream<DynamicTest> debts() throws IOException {
        return Json.objects(Json.parse(Files.readString(Path.of("../debt-cases.json")))).stream()
                .map(each -> DynamicTest.dynamicTest((String) each.get("name"), () -> run(each)));
    }

    private static void run(Map<String, Object> given) {
        Slots inventory = new Slots(itemsOf(given.get("holds")), (Long) given.get("slots"), given.get("quirk"));
        Account account = new Account(Scope.player("ann"), inventory, () -> {});
        itemsOf(given.get("owed")).forEach(account::owe);
        account.settle();
        Map<String, Object> ends = Json.object(given.get("ends"));
        assertEquals(itemsOf(ends.get("holds")), inventory.items());
        assertEquals(itemsOf(ends.get("owed")), account.debts());
    }

    private static Map<Item, Long> itemsOf(Object json) {
        Map<Item, Long> items = new LinkedHashMap<>();
        Json.object(json).forEach((id, amount) -> items.put(Item.of(id), (Long) amount));
        return items;
    }
}
