import { shortName } from './component-names.js'
import { foreignText } from './foreign-forms.js'
import { readItemId } from './item-id.js'
import type { ItemScanner } from './item-scanner.js'
import type { ItemCompound, ItemValue } from './item-value.js'
import { type ItemParts, partsOfStack } from './saved-stack.js'

const COMPONENT_NAME = /!?(?:[a-z0-9_.-]+:)?[a-z0-9_./-]+/y

/**
 * Reads an item in any of the game's text notations: `id`, `id{…}` up to 1.20.4, `id[…]` since 1.20.5, or a saved stack
 * such as `{id:…,count:…,components:{…}}`.
 * @throws InvalidArgumentError
 */
export function readItem(scanner: ItemScanner, namespace: string): ItemParts {
  const foreign = foreignText(scanner.text)
  if (foreign !== undefined) scanner.fail(foreign)
  scanner.skipSpace()
  const isStack = scanner.text[scanner.offset] === '{'
  const parts = isStack ? readStack(scanner, namespace) : readCommand(scanner, namespace)
  scanner.skipSpace()
  if (scanner.offset < scanner.text.length) scanner.fail('text after the end of the item')
  return parts
}

function readCommand(scanner: ItemScanner, namespace: string): ItemParts {
  const id = readItemId(scanner, namespace)
  const next = scanner.text[scanner.offset]
  if (next === '[') return { id, components: readComponents(scanner) }
  return { id, components: next === '{' ? scanner.compound(1) : {} }
}

/** Reads `[damage=5,!lore]`. A removed component is kept as an empty compound named `!lore`, as the game saves it. */
function readComponents(scanner: ItemScanner): ItemCompound {
  const start = scanner.offset
  scanner.require('[', 'before components')
  const components: Record<string, ItemValue> = Object.create(null)
  while (!scanner.accept(']')) {
    const at = scanner.offset
    const name = shortName(scanner.take(COMPONENT_NAME))
    if (name === '') scanner.fail('the name of a component expected')
    if (name in components) scanner.fail(`the component ${name} appears twice`, at)
    if (!name.startsWith('!')) scanner.require('=', `after the component ${name}`)
    components[name] = name.startsWith('!') ? {} : scanner.value(2)
    if (scanner.accept(']')) break
    scanner.requireNext(']', 'list of components', start)
  }
  return components
}

/** Reads a stack as `/data get` prints it. The stack itself does not count towards the depth of its data. */
function readStack(scanner: ItemScanner, namespace: string): ItemParts {
  const start = scanner.offset
  const stack = scanner.compound(0)
  try {
    return partsOfStack(stack, namespace)
  } catch (error) {
    return scanner.fail((error as Error).message, start)
  }
}
