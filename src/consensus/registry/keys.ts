import { keySegment, type Position, placeKey } from '../../base/model/world-position.js'

/**
 * Where anchors and transfers stand in the strong keys. What a registry answers is looked up under one of these
 * prefixes; nothing is ever found by reading everything.
 *
 *     registry/anchor/<id>                       the anchor
 *     registry/transfer/<id>                     the transfer
 *     registry/transfer-2/<id>                   the transfer, once it has had a stock level (transfer-records.ts)
 *     registry/deletion                          who deleted last, and when; put with each deletion
 *     anchor-at/<world>/<x>,<y>,<z>              id of the anchor there; one for each position
 *     anchor-in/<storage>/<id>                   anchors that open the storage
 *     anchor-links/<anchor>                      put when a transfer at this anchor comes or goes; has no value
 *     transfer-at/<anchor>/<id>                  transfers from or to the anchor
 *     transfer-owner/<id>                        server that runs it; under that server's lease
 *     container/transfer/<id>                    a container transfer
 *     container/transfer-2/<id>                  a container transfer, once it has had a stock level
 *     container/at/<world>/<x>,<y>,<z>/<id>      the container transfers of a block
 *     container/of/<anchor>/<id>                 the container transfers of an anchor
 *     storage/<storage>                          a storage that somebody has defined
 *     storage-capacity/<storage>                 the limits of a defined storage
 *     deleted/<type>/<id>                        a deleted entity: see tombstones.ts
 *     adopted/<type>/<table>/…                   a game's table: see game-files/registries/table-adoption.ts
 *     item-names                                 put with each change of a renamed item; has no value
 *     item-name/<former id>                      a renamed item: its present id, who renamed it, and when
 *     item-ended-name/<time>                     a rename that has ended, for the ledger lines before that time
 *     item-upper-case                            present while upper-case item ids mean their lower-case forms
 *     counter/<key>                              value of a strong counter, in decimals
 *     rollback/<id>, rollbacks                   see node/rollback/plan-index.ts
 *
 * Both kinds of entities lie under one prefix so that one watch sees them in the order in which they happened.
 */
export const ENTITY_PREFIX = 'registry/'
export const ANCHOR_PREFIX = `${ENTITY_PREFIX}anchor/`
export const TRANSFER_PREFIX = `${ENTITY_PREFIX}transfer/`
export const DELETION_KEY = `${ENTITY_PREFIX}deletion`
export const OWNER_PREFIX = 'transfer-owner/'
export const PLACE_PREFIX = 'anchor-at/'
export const STORAGE_PREFIX = 'storage/'
export const CAPACITY_PREFIX = 'storage-capacity/'
export const CONTAINER_PREFIX = 'container/'
export const CONTAINER_TRANSFER_PREFIX = `${CONTAINER_PREFIX}transfer/`
export const TOMBSTONE_PREFIX = 'deleted/'
export const ADOPTION_PREFIX = 'adopted/'
export const RENAMES_KEY = 'item-names'
export const UPPER_CASE_KEY = 'item-upper-case'
export const RENAME_PREFIX = 'item-name/'
export const ENDED_RENAME_PREFIX = 'item-ended-name/'

export function anchorKey(id: string): string {
  return ANCHOR_PREFIX + id
}

export function ownerKey(transfer: string): string {
  return OWNER_PREFIX + transfer
}

export function counterKey(key: string): string {
  return `counter/${keySegment(key)}`
}

export function worldPrefix(world: string): string {
  return `${PLACE_PREFIX}${keySegment(world)}/`
}

export function positionKey(world: string, position: Position): string {
  return PLACE_PREFIX + placeKey(world, position)
}

export function storagePrefix(storage: string): string {
  return `anchor-in/${keySegment(storage)}/`
}

export function storageKey(storage: string, id: string): string {
  return storagePrefix(storage) + id
}

export function linksKey(anchor: string): string {
  return `anchor-links/${anchor}`
}

export function transfersAtPrefix(anchor: string): string {
  return `transfer-at/${anchor}/`
}

export function transferAtKey(anchor: string, id: string): string {
  return transfersAtPrefix(anchor) + id
}

/** With an empty id, this is the prefix of all container transfers at the block. */
export function containerAtKey(world: string, position: Position, id: string): string {
  return `container/at/${placeKey(world, position)}/${id}`
}

/** With an empty id, this is the prefix of all container transfers of the anchor. */
export function containerOfAnchorKey(anchor: string, id: string): string {
  return `container/of/${anchor}/${id}`
}

/** What follows the last `/`. */
export function lastSegment(key: string): string {
  return key.slice(key.lastIndexOf('/') + 1)
}
