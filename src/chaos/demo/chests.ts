const PREFIX = 'chest-'

/** The items that builders send from chest to chest, one stack at a time. */
export const CARGOES: readonly string[] = ['cobblestone', 'raw_iron', 'raw_copper', 'coal'].map(
  (name) => `minecraft:${name}`,
)

/** Returns the storage of a builder's anchor. Players leave these storages to the transfers. */
export function chestOf(serverId: string, number: number): string {
  return `${PREFIX}${serverId}-${number}`
}

export function isChest(storage: string): boolean {
  return storage.startsWith(PREFIX)
}
