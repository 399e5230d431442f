package vault;

import java.io.ByteArrayOutputStream;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import java.util.stream.LongStream;
import net.kyori.adventure.nbt.BinaryTag;
import net.kyori.adventure.nbt.ByteArrayBinaryTag;
import net.kyori.adventure.nbt.ByteBinaryTag;
import net.kyori.adventure.nbt.CompoundBinaryTag;
import net.kyori.adventure.nbt.DoubleBinaryTag;
import net.kyori.adventure.nbt.FloatBinaryTag;
import net.kyori.adventure.nbt.IntArrayBinaryTag;
import net.kyori.adventure.nbt.IntBinaryTag;
import net.kyori.adventure.nbt.ListBinaryTag;
import net.kyori.adventure.nbt.LongArrayBinaryTag;
import net.kyori.adventure.nbt.LongBinaryTag;
import net.kyori.adventure.nbt.ShortBinaryTag;
import net.kyori.adventure.nbt.StringBinaryTag;
import net.minestom.server.item.ItemStack;
import silomesh.Item;

/** Converts between stacks and items through the NBT in which the game saves a stack, so every component survives. */
final class Stacks {
    private Stacks() {}

    static Item itemOf(ItemStack stack) {
        return Item.of(stack.material().name(), fieldsOf(stack.toItemNBT().getCompound("components")));
    }

    /** Returns one of the item, or air if this server cannot represent it, as with an item of a newer version. */
    static ItemStack stackOf(Item item) {
        if (!item.isComplete() || item.bytes() != null) {
            return ItemStack.AIR;
        }
        try {
            return ItemStack.fromItemNBT(CompoundBinaryTag.builder()
                    .putString("id", item.shortId())
                    .put("components", tagOf(item.components()))
                    .build());
        } catch (RuntimeException unknown) {
            return ItemStack.AIR;
        }
    }

    /** A name that begins with $ gets a second one, because a single one marks a type. */
    private static Map<String, Object> fieldsOf(CompoundBinaryTag compound) {
        Map<String, Object> fields = new HashMap<>();
        for (String name : compound.keySet()) {
            fields.put(name.startsWith("$") ? "$" + name : name, valueOf(compound.get(name)));
        }
        return fields;
    }

    private static Object valueOf(BinaryTag tag) {
        return switch (tag) {
            case CompoundBinaryTag compound -> fieldsOf(compound);
            case ListBinaryTag list -> list.unwrapHeterogeneity().stream().map(Stacks::valueOf).toList();
            case StringBinaryTag text -> text.value();
            case IntBinaryTag number -> number.value();
            case ByteBinaryTag number -> Map.of("$byte", number.intValue());
            case ShortBinaryTag number -> Map.of("$short", number.intValue());
            case LongBinaryTag number -> Map.of("$long", Long.toString(number.value()));
            case FloatBinaryTag number -> Map.of("$float", inJson(number.value()));
            case DoubleBinaryTag number -> Map.of("$double", inJson(number.value()));
            case ByteArrayBinaryTag array ->
                Map.of("$byteArray", IntStream.range(0, array.size()).map(array::get).boxed().toList());
            case IntArrayBinaryTag array -> Map.of("$intArray", array.stream().boxed().toList());
            case LongArrayBinaryTag array -> Map.of("$longArray", array.stream().mapToObj(Long::toString).toList());
            default -> throw new IllegalArgumentException("no item has a tag of " + tag.type());
        };
    }

    private static Object inJson(double number) {
        if (Double.compare(number, -0.0) == 0) {
            return "-0";
        }
        return Double.isFinite(number) ? number : Double.toString(number);
    }

    private static BinaryTag tagOf(Object value) {
        return switch (value) {
            case Map<?, ?> fields -> tagOfFields(fields);
            case List<?> list -> {
                ListBinaryTag.Builder<BinaryTag> tags = ListBinaryTag.heterogeneousListBinaryTag();
                list.forEach(element -> tags.add(tagOf(element)));
                yield tags.build();
            }
            case String text -> StringBinaryTag.stringBinaryTag(text);
            case Boolean flag -> flag ? ByteBinaryTag.ONE : ByteBinaryTag.ZERO;
            case Long number -> IntBinaryTag.intBinaryTag(Math.toIntExact(number));
            default -> typed("$double", value);
        };
    }

    private static BinaryTag tagOfFields(Map<?, ?> fields) {
        CompoundBinaryTag.Builder compound = CompoundBinaryTag.builder();
        for (Map.Entry<?, ?> field : fields.entrySet()) {
            String name = (String) field.getKey();
            if (name.startsWith("$") && !name.startsWith("$$")) {
                return typed(name, field.getValue());
            }
            compound.put(name.startsWith("$") ? name.substring(1) : name, tagOf(field.getValue()));
        }
        return compound.build();
    }

    private static BinaryTag typed(String type, Object value) {
        String text = value.toString();
        return switch (type) {
            case "$byte" -> ByteBinaryTag.byteBinaryTag(Byte.parseByte(text));
            case "$short" -> ShortBinaryTag.shortBinaryTag(Short.parseShort(text));
            case "$long" -> LongBinaryTag.longBinaryTag(Long.parseLong(text));
            case "$float" -> FloatBinaryTag.floatBinaryTag(Float.parseFloat(text));
            case "$double" -> DoubleBinaryTag.doubleBinaryTag(Double.parseDouble(text));
            case "$byteArray" -> {
                ByteArrayOutputStream bytes = new ByteArrayOutputStream();
                numbers(value).forEach(number -> bytes.write((int) number));
                yield ByteArrayBinaryTag.byteArrayBinaryTag(bytes.toByteArray());
            }
            case "$intArray" -> IntArrayBinaryTag.intArrayBinaryTag(numbers(value).mapToInt(Math::toIntExact).toArray());
            case "$longArray" -> LongArrayBinaryTag.longArrayBinaryTag(numbers(value).toArray());
            default -> throw new IllegalArgumentException("NBT has no " + type);
        };
    }

    private static LongStream numbers(Object list) {
        return ((List<?>) list).stream().mapToLong(number -> Long.parseLong(number.toString()));
    }
}
