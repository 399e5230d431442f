/** Recognises the objects of which `JSON.stringify` drops contents without a word, unless they have a `toJSON`. */

/** Reflection cannot see a private field, but the source of its class shows its use, also after a compiler has lowered it. */
const USES_PRIVATE_FIELD =
  /\.#[\p{ID_Continue}$]+(?![\p{ID_Continue}$]|\s*\()|[pP]rivate(?:Field)?(?:Get|Set)\d*\)?\(/u
/** JSON stores the values of these, although they have no properties. */
const BOXED = new Set(['[object Boolean]', '[object Number]', '[object String]'])

interface ClassTraits {
  readonly name: string
  readonly hasPrivateFields: boolean
  readonly hasGetters: boolean
}

const TRAITS = new WeakMap<object, ClassTraits>()

/** Describes what JSON would drop of the object, or returns undefined if it keeps all data. */
export function hiddenContentsOf(value: object): string | undefined {
  const prototype: object | null = Object.getPrototypeOf(value)
  if (prototype === Object.prototype || prototype === Array.prototype || prototype === null) return undefined
  const { hasGetters, hasPrivateFields, name } = traitsOf(prototype)
  if (hasPrivateFields) return `an object of the class ${name}, whose private fields JSON would drop`
  const tag = Object.prototype.toString.call(value)
  if (Array.isArray(value) || BOXED.has(tag) || Object.keys(value).length > 0) return undefined
  const hasContents = hasGetters || tag !== '[object Object]' || Reflect.ownKeys(value).length > 0
  return hasContents ? `an object of the class ${name}, which JSON would store as {}` : undefined
}

function traitsOf(prototype: object): ClassTraits {
  const known = TRAITS.get(prototype)
  if (known) return known
  const parent: object | null = Object.getPrototypeOf(prototype)
  const inherited = parent === null ? undefined : traitsOf(parent)
  const members = Object.getOwnPropertyDescriptors(prototype)
  const maker: unknown = Object.getOwnPropertyDescriptor(prototype, 'constructor')?.value
  const own = typeof maker === 'function' ? maker : undefined
  const traits = {
    name: own?.name || (inherited?.name ?? 'Object'),
    hasPrivateFields:
      inherited?.hasPrivateFields === true ||
      (own !== undefined && USES_PRIVATE_FIELD.test(Function.prototype.toString.call(own))),
    // The root of every realm has the getter `__proto__`.
    hasGetters:
      inherited !== undefined && (inherited.hasGetters || Object.values(members).some(({ get }) => get)),
  }
  TRAITS.set(prototype, traits)
  return traits
}
