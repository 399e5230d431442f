/** The item that an update of the game renames in the middle of the demo. The players go on using the old name. */
export const UPDATE = { from: 'minecraft:cobblestone', to: 'minecraft:cobbled_stone' } as const
