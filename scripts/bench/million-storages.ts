/** The storages of `bench million`. This file imports nothing, because processes whose start is measured load it. */

export const KINDS = 30
const ALL_KINDS = 1_000
export const STOCK = 1_000
/** Players who roam have this many kinds of which they took some on a second server, with rights granted by the first. */
const KINDS_TAKEN_ELSEWHERE = 5
export const TAKEN_ELSEWHERE = 10

export const storageName = (number: number): string => `player:${number.toString(16).padStart(16, '0')}`
export const itemName = (storage: number, kind: number): string =>
  `minecraft:item_${(storage * 7 + kind * 33) % ALL_KINDS}`

const isRoaming = (storage: number): boolean => storage % 3 === 0
export const isTakenElsewhere = (storage: number, kind: number): boolean =>
  isRoaming(storage) && kind < KINDS_TAKEN_ELSEWHERE

export function quantityOf(storage: number, kind: number): number {
  if (isTakenElsewhere(storage, kind)) return STOCK - TAKEN_ELSEWHERE
  return isRoaming(storage) ? STOCK + 1 : STOCK
}
