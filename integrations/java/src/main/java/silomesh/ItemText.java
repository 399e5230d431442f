package silomesh;

import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.TreeMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Reads the usual notations of an item, {@code id[name=value]} and {@code id{name:value}}, into the JSON of the game API.
 * It leaves the rest to the node: saved stacks, hashed keys, quoted ids, and the rarer spellings of numbers and strings.
 */
final class ItemText {
    private static final int DEEPEST = 64;
    private static final Pattern ID = Pattern.compile("[\\w.:/-]+");
    private static final Pattern COMPONENT = Pattern.compile("!?[a-z0-9_.:/-]+");
    private static final Pattern WORD = Pattern.compile("[\\w.+-]+");
    private static final Pattern WHOLE = Pattern.compile("(-?(?:0|[1-9]\\d*))([bsl]?)");
    private static final Pattern FRACTION = Pattern.compile("(?=.*[.efd])(-?(?:\\d+\\.?\\d*|\\.\\d+)(?:e[+-]?\\d+)?)([fd]?)");
    private static final Pattern BARE_STRING = Pattern.compile("(?!(?:nan|infinity)[fd]?$|null$|undefined$)[a-z_].*");
    private static final Map<String, String> TAGS = Map.of("b", "$byte", "s", "$short", "l", "$long", "", "$integer");
    private static final Map<String, String> ARRAYS = Map.of("[B;", "$byteArray", "[I;", "$intArray", "[L;", "$longArray");

    private final String text;
    private int offset;

    private ItemText(String text) {
        this.text = text;
    }

    /** Returns the id, the components and the bytes, or no fields if only the node can read the text. */
    static Map<String, Object> read(String text) {
        try {
            return new ItemText(text).item();
        } catch (IllegalArgumentException unusual) {
            return Map.of();
        }
    }

    private Map<String, Object> item() {
        String id = take(ID);
        Map<String, Object> data = ItemData.canonical(accept("[") ? components() : accept("{") ? compound(1) : Map.of());
        require(text.substring(offset).isBlank());
        // The node parses SNBT that such a component holds as a string.
        data.forEach((name, value) -> require(!(name.endsWith("_data") && value instanceof String)));
        Object bytes = data.get(Item.BYTES) instanceof String ? data.remove(Item.BYTES) : null;
        return Json.fields("id", id, "components", data, "bytes", bytes);
    }

    private Map<String, Object> components() {
        Map<String, Object> components = new TreeMap<>();
        elements("]", () -> {
            String name = take(COMPONENT);
            boolean isRemoved = name.startsWith("!");
            require(isRemoved || accept("="));
            require(components.put(name, isRemoved ? Map.of() : value(2)) == null);
        });
        return components;
    }

    private Map<String, Object> compound(int depth) {
        Map<String, Object> compound = new TreeMap<>();
        elements("}", () -> {
            String name = acceptQuote() ? string() : take(WORD);
            require(!name.isEmpty() && accept(":"));
            require(compound.put(name.startsWith("$") ? "$" + name : name, value(depth + 1)) == null);
        });
        return compound;
    }

    private Object value(int depth) {
        require(depth <= DEEPEST);
        if (acceptQuote()) {
            return string();
        }
        if (accept("{")) {
            return compound(depth);
        }
        List<Object> values = new ArrayList<>();
        for (Map.Entry<String, String> array : ARRAYS.entrySet()) {
            if (accept(array.getKey())) {
                elements("]", () -> values.add(Long.parseLong(take(WORD).replaceFirst("[bBlL]$", ""))));
                return Map.of(array.getValue(), values);
            }
        }
        if (accept("[")) {
            elements("]", () -> values.add(value(depth + 1)));
            return values;
        }
        return valueOf(take(WORD));
    }

    private static Object valueOf(String word) {
        String lower = word.toLowerCase(Locale.ROOT);
        Matcher whole = WHOLE.matcher(lower);
        if (whole.matches()) {
            return Map.of(TAGS.get(whole.group(2)), whole.group(1));
        }
        Matcher fraction = FRACTION.matcher(lower);
        if (fraction.matches()) {
            boolean isFloat = fraction.group(2).equals("f");
            Double number = isFloat ? Float.parseFloat(fraction.group(1)) : Double.parseDouble(fraction.group(1));
            require(Double.isFinite(number));
            return Map.of(isFloat ? "$float" : "$double", number.equals(-0.0) ? "-0" : number);
        }
        require(BARE_STRING.matcher(lower).matches());
        return lower.equals("true") || lower.equals("false") ? Boolean.valueOf(lower) : word;
    }

    /** Reads the rest of a string whose opening quote has been accepted. */
    private String string() {
        char quote = text.charAt(offset - 1);
        StringBuilder string = new StringBuilder();
        for (char each = next(); each != quote; each = next()) {
            if (each == '\\') {
                int escape = "\\'\"nrt".indexOf(next());
                require(escape >= 0);
                each = "\\'\"\n\r\t".charAt(escape);
            }
            string.append(each);
        }
        return string.toString();
    }

    private void elements(String end, Runnable element) {
        while (!accept(end)) {
            element.run();
            require(accept(",") || text.startsWith(end, offset));
        }
    }

    private boolean acceptQuote() {
        return accept("\"") || accept("'");
    }

    /** Skips white space, and then the token if it is there. */
    private boolean accept(String token) {
        while (offset < text.length() && Character.isWhitespace(text.charAt(offset))) {
            offset++;
        }
        boolean isThere = text.startsWith(token, offset);
        offset += isThere ? token.length() : 0;
        return isThere;
    }

    private String take(Pattern pattern) {
        Matcher matcher = pattern.matcher(text).region(offset, text.length());
        require(matcher.lookingAt());
        offset = matcher.end();
        return matcher.group();
    }

    private char next() {
        require(offset < text.length());
        return text.charAt(offset++);
    }

    private static void require(boolean isUsual) {
        if (!isUsual) {
            throw new IllegalArgumentException();
        }
    }
}
