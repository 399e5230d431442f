import type { Given } from '../admin/routes.js'
import { isReplaced } from '../base/model/store-identity.js'
import type { LiveWrite } from '../base/model/store-token.js'
import type { Findings } from './saves/save-dump.js'

const NAME_ALL = "Give a --saves for each database or folder of the mesh, this server's included"

/** The stores that the mesh remembers, or why the copied server has not listed them. */
export type KnownStores = Given<'save_stores'> | { readonly failure: string }

/** A store with an identity that a backup holds. */
export interface StoreCopy {
  /** The value of `--saves` that it came from. */
  readonly from: string
  readonly identity: string
  /** For these two, see `DumpReport`. */
  readonly tokens: readonly string[]
  isElsewhere(place: string): boolean
}

/** Compares the stores in a backup with those that the mesh knows. What an owner's command has `copied` is unknown. */
export function checkKnownStores(
  known: KnownStores,
  copied: readonly StoreCopy[] | undefined,
  confirmed: readonly LiveWrite[],
  isOwnPlace = false,
): Findings {
  if ('failure' in known)
    return {
      faults: [
        `saves that could not be compared with the mesh's stores (${known.failure}). Repeat the backup`,
      ],
      unchecked: [],
    }

  const faults: string[] = []
  const unchecked = known.is_current
    ? []
    : ['stores that the copied server has not heard of, as no majority has answered']
  const replaced = copied?.filter(({ identity }) => isReplaced(identity, known.restored))
  for (const from of new Set(replaced?.map((copy) => copy.from)))
    faults.push(
      `${from}, which holds a store that a restore has replaced. Give --saves the restored database or folder`,
    )
  for (const { holds, identity, place, places: seenAt, servers } of known.stores) {
    const copies = copied?.filter((copy) => copy.identity === identity) ?? []
    const store = `${place} (${holds.map((kind) => `${kind}s`).join(' and ')} on ${servers.join(', ')})`
    const write = confirmed.find((each) => each.identity === identity)
    if (copied === undefined) unchecked.push(`whether the command has copied ${store}`)
    else if (isOwnPlace && identity === undefined)
      faults.push(`saves that may lack ${store}, which has no identity. ${NAME_ALL}`)
    else if (identity === undefined)
      unchecked.push(`whether the backup holds ${store}, which has no identity`)
    else if (copies.length === 0)
      faults.push(
        `saves that lack ${store}. ${isOwnPlace ? NAME_ALL : 'Add a --saves for it'}, or run \`silo-mesh saves forget-store ${identity}\` if it is no longer used`,
      )
    else if (write && !copies.some(({ tokens }) => tokens.includes(write.token)))
      faults.push(
        `${copies[0]!.from}, which holds only a copy of ${store}, as it lacks what ${write.server} has just written there. Give --saves the one that the games use`,
      )
    else if (!write && seenAt.length > 0 && copies.every((copy) => seenAt.every(copy.isElsewhere)))
      faults.push(
        `${copies[0]!.from}, which holds only a copy of ${store}. Give --saves the one that the games use. If they have just moved, repeat the backup after a login`,
      )
    else if (copies.length < seenAt.length)
      unchecked.push(
        `whether ${seenAt.join(' and ')} are one store. They share an identity, so if one began as a copy of another, give it an identity of its own (docs/guide/save-stores.md)`,
      )
    else if (!write)
      unchecked.push(
        `whether ${copies[0]!.from} holds only a copy of ${store}, since no running server has confirmed a write there`,
      )
  }
  return { faults, unchecked }
}
