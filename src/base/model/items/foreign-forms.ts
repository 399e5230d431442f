/** Recognises ways to write a stack that cannot be read, so that the error can name the form and an alternative. */

const TEXTS: readonly (readonly [RegExp, string])[] = [
  [
    /^H4sIA[A-Za-z0-9+/]{16}/,
    "this is compressed NBT in Base64, as from Paper's serializeAsBytes; decode it and use itemFromNbt",
  ],
  [
    /^rO0AB[A-Za-z0-9+/]{16}/,
    "this is Java serialization in Base64, as from BukkitObjectOutputStream; pass the item's SNBT instead",
  ],
  [
    /^ItemStack\{\w+ x \d/,
    "this is Bukkit's ItemStack.toString(), which omits data; pass the id and ItemMeta.getAsComponentString()",
  ],
  [
    /^\d+x?[\w.]+@\d+$|^\d+ [a-z0-9_.:/-]+$/,
    "this is the game's ItemStack.toString(), which omits data; pass the saved stack instead",
  ],
  [
    /^[\w.:/-]+ \d+ \d+(?: \{|$)/,
    'these are the arguments of /give up to 1.12; write a saved stack, like {id:"wool",Damage:14s}',
  ],
]

/** Returns the reason to refuse a text, or undefined if the text is in none of the known foreign forms. */
export function foreignText(text: string): string | undefined {
  return TEXTS.find(([form]) => form.test(text))?.[1]
}

/** Returns the reason to refuse a stack, or undefined if the stack is in none of the known foreign forms. */
export function foreignStack(stack: Readonly<Record<string, unknown>>): string | undefined {
  const has = (name: string) => stack[name] !== undefined
  if (has('Name') && !has('id'))
    return 'this is a stack of Bedrock Edition, which is not read; pass your own { id, components }'
  if (has('itemId') || has('itemCount') || has('blockId') || Array.isArray(stack.components))
    return "this is the network form of a stack, whose numeric ids depend on the game's version; pass the saved form"
  if (typeof stack.type === 'number')
    return 'this is an Item of prismarine-item; pass { id: item.name } and its NBT as a saved stack to itemFromNbt'
  if (has('type') || has('schema_version'))
    return 'this is the map of ItemStack.serialize() in Bukkit or Paper; pass it to itemFromPaper'
  if (has('id') && typeof stack.id !== 'string')
    return 'numeric item ids, as up to Minecraft 1.7, are not read; give the id as a name, like minecraft:stone'
  return undefined
}
