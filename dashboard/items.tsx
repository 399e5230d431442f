import { createContext, type JSX } from 'preact'
import { useContext, useEffect, useState } from 'preact/hooks'
import { link } from './address.js'
import { type Given, request } from './api.js'
import { count, Name } from './parts.js'

interface OfItem {
  readonly of: { readonly item: string; readonly label?: string | null }
}

/** The end of the key of a large item, which stands for its data. */
const HASH = /#([0-9a-f]{40})$/
/** Several pages of the longest table. */
const NAMES_KEPT = 1_000
const names = new Map<string, Promise<string | null>>()

/** The decimals of money, by item id. */
export const Scales = createContext<Given<'overview'>['item_scales']>([])

/** A quantity of an item, with decimals if it is money. */
export function Amount(props: OfItem & { readonly value: string; readonly isChange?: boolean }): JSX.Element {
  const { item } = props.of
  const isOfId = (id: string) => item === id || item.startsWith(`${id}{`) || item.startsWith(`${id}#`)
  const [, scale = 0] = useContext(Scales).find(([id]) => isOfId(id)) ?? []
  const value = BigInt(props.value)
  const [size, unit] = [value < 0n ? -value : value, 10n ** BigInt(scale)]
  const sign = value < 0n ? '-' : props.isChange && value > 0n ? '+' : ''
  const decimals = scale > 0 ? `.${String(size % unit).padStart(scale, '0')}` : ''
  return <span class="amount">{sign + count(size / unit) + decimals}</span>
}

/** Follows a sum over different items, in which money cannot have its decimals. */
export function MixedUnits(): JSX.Element | null {
  return useContext(Scales).length > 0 ? (
    <p class="dim">Sums over several items count money in its smallest unit.</p>
  ) : null
}

/** An item's key, or for a large item its id with its name. The start of the hash tells equal names apart. */
export function ItemName({ of: { item, label = null } }: OfItem): JSX.Element {
  const hash = HASH.exec(item)?.[1]
  return hash === undefined ? (
    <Name text={item} />
  ) : (
    <LargeItem key={item} item={item} hash={hash} label={label} />
  )
}

/** Leads to the supply of the item's id. */
export function ItemLink({ of }: OfItem): JSX.Element {
  return (
    <a href={link({ view: 'supply', item: of.item.replace(/[{#].*/s, '') })}>
      <ItemName of={of} />
    </a>
  )
}

/** The server can look a name up only for an item in a storage, so one in a save comes with its `label`. */
function LargeItem({ hash, item, label }: Required<OfItem['of']> & { readonly hash: string }): JSX.Element {
  const [name, setName] = useState(label)
  useEffect(() => void (label ?? nameOf(item).then(setName)), [])
  return (
    <>
      <Name text={item.replace(HASH, '')} />{' '}
      {name !== null && (
        <q>
          <Name text={name} />
        </q>
      )}{' '}
      <span class="dim">#{hash.slice(0, 8)}</span>
    </>
  )
}

function nameOf(item: string): Promise<string | null> {
  if (names.size >= NAMES_KEPT) names.clear()
  const ask = async () => {
    const { answer } = await request<Given<'item_label'>>(`v1/items/${encodeURIComponent(item)}/label`)
    const name = answer?.label ?? null
    // The item's data may still arrive.
    if (name === null) names.delete(item)
    return name
  }
  if (!names.has(item)) names.set(item, ask())
  return names.get(item)!
}
