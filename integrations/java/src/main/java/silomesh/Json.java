package silomesh;

import java.math.BigInteger;
import java.util.ArrayList;
import java.util.Base64;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;

/** Reads and writes JSON as maps, lists, strings, booleans, longs and doubles, because the JDK has no such class. */
final class Json {
    private final String text;
    private int offset;

    private Json(String text) {
        this.text = text;
    }

    /** @throws IllegalArgumentException if the text is not JSON */
    static Object parse(String text) {
        Json reader = new Json(text);
        Object value = reader.readValue();
        if (reader.peek() != -1) {
            throw reader.malformed();
        }
        return value;
    }

    static String write(Object value) {
        StringBuilder out = new StringBuilder();
        write(value, out);
        return out.toString();
    }

    /** Builds an object from alternating names and values, and leaves out null values. */
    static Map<String, Object> fields(Object... namesAndValues) {
        Map<String, Object> fields = new LinkedHashMap<>();
        for (int index = 0; index < namesAndValues.length; index += 2) {
            if (namesAndValues[index + 1] != null) {
                fields.put((String) namesAndValues[index], namesAndValues[index + 1]);
            }
        }
        return fields;
    }

    @SuppressWarnings("unchecked")
    static Map<String, Object> object(Object value) {
        return (Map<String, Object>) value;
    }

    static List<Map<String, Object>> objects(Object value) {
        return ((List<?>) value).stream().map(Json::object).toList();
    }

    /** The beginning of a text, without half a character at its end. */
    static String shortened(String text, int longest) {
        return text.length() <= longest ? text : text.substring(0, text.offsetByCodePoints(longest, -1));
    }

    /** The constant for a word like {@code storage-lacks}. */
    static <E extends Enum<E>> E constant(Class<E> type, Object word) {
        return Enum.valueOf(type, word.toString().toUpperCase(Locale.ROOT).replace('-', '_'));
    }

    static List<String> strings(Object value) {
        return ((List<?>) value).stream().map(String.class::cast).toList();
    }

    /** Reads a quantity, which the API writes as a string. One beyond the range of a long is clamped. */
    static long quantity(Map<String, Object> object, String name) {
        String digits = (String) object.get(name);
        return digits.length() < 19 ? Long.parseLong(digits) : clamped(new BigInteger(digits));
    }

    /** Reads an amount that the game has to book in full. One beyond the range of a long throws. */
    static long exactQuantity(Map<String, Object> object, String name) {
        return Long.parseLong((String) object.get(name));
    }

    static long clamped(BigInteger value) {
        return value.bitLength() < Long.SIZE ? value.longValue() : value.signum() > 0 ? Long.MAX_VALUE : Long.MIN_VALUE;
    }

    /** Writes a quantity, as a string if a double could not hold it. */
    static String quantity(long amount) {
        return amount > -(1L << 53) && amount < 1L << 53 ? Long.toString(amount) : "\"" + amount + "\"";
    }

    private static void write(Object value, StringBuilder out) {
        if (value instanceof String string) {
            writeString(string, out);
        } else if (value instanceof byte[] bytes) {
            writeString(Base64.getEncoder().encodeToString(bytes), out);
        } else if (value instanceof Map<?, ?> map) {
            writeObject(map, out);
        } else if (value instanceof Iterable<?> elements) {
            String separator = "";
            out.append('[');
            for (Object element : elements) {
                write(element, out.append(separator));
                separator = ",";
            }
            out.append(']');
        } else if (value instanceof Item item) {
            out.append(item.json());
        } else if (value instanceof Scope scope) {
            writeObject(Map.of(scope.kind(), scope.id()), out);
        } else if (value == null || value instanceof Boolean || isFinite(value)) {
            out.append(value);
        } else {
            throw new IllegalArgumentException("JSON cannot hold " + value + ", a " + value.getClass().getName());
        }
    }

    private static boolean isFinite(Object value) {
        return value instanceof Number number && Double.isFinite(number.doubleValue());
    }

    private static void writeObject(Map<?, ?> map, StringBuilder out) {
        String separator = "";
        out.append('{');
        for (Map.Entry<?, ?> field : map.entrySet()) {
            writeString(String.valueOf(field.getKey()), out.append(separator));
            write(field.getValue(), out.append(':'));
            separator = ",";
        }
        out.append('}');
    }

    private static void writeString(String string, StringBuilder out) {
        out.append('"');
        for (int index = 0; index < string.length(); index++) {
            char character = string.charAt(index);
            if (character == '"' || character == '\\') {
                out.append('\\').append(character);
            } else if (character < ' ' || Character.isSurrogate(character)) {
                // UTF-8 would turn a lone surrogate into '?'. Escaped, it reaches the node, which refuses it.
                out.append(String.format("\\u%04x", (int) character));
            } else {
                out.append(character);
            }
        }
        out.append('"');
    }

    private Object readValue() {
        return switch (peek()) {
            case '{' -> readObject();
            case '[' -> readList();
            case '"' -> readString();
            case 't' -> readWord("true", true);
            case 'f' -> readWord("false", false);
            case 'n' -> readWord("null", null);
            default -> readNumber();
        };
    }

    private Map<String, Object> readObject() {
        Map<String, Object> object = new LinkedHashMap<>(4);
        expect('{');
        if (skip('}')) {
            return object;
        }
        do {
            String name = readString();
            expect(':');
            object.put(name, readValue());
        } while (skip(','));
        expect('}');
        return object;
    }

    private List<Object> readList() {
        List<Object> list = new ArrayList<>();
        expect('[');
        if (skip(']')) {
            return list;
        }
        do {
            list.add(readValue());
        } while (skip(','));
        expect(']');
        return list;
    }

    private String readString() {
        expect('"');
        StringBuilder unescaped = null;
        for (int start = offset; offset < text.length(); ) {
            char character = text.charAt(offset++);
            if (character == '"') {
                String rest = text.substring(start, offset - 1);
                return unescaped == null ? rest : unescaped.append(rest).toString();
            }
            if (character == '\\') {
                unescaped = unescaped == null ? new StringBuilder() : unescaped;
                unescaped.append(text, start, offset - 1).append(readEscape());
                start = offset;
            }
        }
        throw malformed();
    }

    private char readEscape() {
        if (text.startsWith("u", offset) && offset + 5 <= text.length()) {
            offset += 5;
            return (char) Integer.parseInt(text, offset - 4, offset, 16);
        }
        int simple = offset < text.length() ? "\"\\/bfnrt".indexOf(text.charAt(offset++)) : -1;
        if (simple < 0) {
            throw malformed();
        }
        return "\"\\/\b\f\n\r\t".charAt(simple);
    }

    private Number readNumber() {
        int start = offset;
        while (offset < text.length() && "+-.0123456789eE".indexOf(text.charAt(offset)) >= 0) {
            offset++;
        }
        String digits = text.substring(start, offset);
        if (digits.contains(".") || digits.contains("e") || digits.contains("E")) {
            return Double.valueOf(digits);
        }
        BigInteger whole = new BigInteger(digits);
        return whole.bitLength() < Long.SIZE ? Long.valueOf(whole.longValue()) : whole;
    }

    private Object readWord(String word, Object value) {
        if (!text.startsWith(word, offset)) {
            throw malformed();
        }
        offset += word.length();
        return value;
    }

    /** Skips white space, and returns the next character or -1. */
    private int peek() {
        while (offset < text.length() && text.charAt(offset) <= ' ') {
            offset++;
        }
        return offset < text.length() ? text.charAt(offset) : -1;
    }

    private boolean skip(char character) {
        if (peek() != character) {
            return false;
        }
        offset++;
        return true;
    }

    private void expect(char character) {
        if (!skip(character)) {
            throw malformed();
        }
    }

    private IllegalArgumentException malformed() {
        return new IllegalArgumentException("malformed JSON at offset " + offset);
    }
}
