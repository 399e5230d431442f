/** The set-up that the servers, the bots and the verdict agree on. */
import type { NbtTag } from 'silo-mesh'

export const VERSION = '1.20.2'
export const STORAGE = 'vault'
export const CHEST = { x: 8, y: 5, z: 10 }
export const SPAWN = { x: 8.5, y: 5, z: 8.5 }

/** A stack as the game has it, with its `tag` in the form of prismarine-nbt. */
export interface GameStack {
  readonly name: string
  readonly count: number
  readonly nbt?: NbtTag | null
}

export interface MachineSetup {
  readonly block: string
  readonly position: typeof CHEST
  readonly stock: readonly GameStack[]
  readonly transfer: {
    readonly direction: 'input' | 'output'
    readonly items: string[]
    readonly rate: number
  }
}

/** The quarry on one server feeds the shared storage, and a barrel on the other is filled with its coal. */
export const MACHINES = {
  lobby: {
    block: 'barrel',
    position: { x: 10, y: 5, z: 10 },
    stock: [],
    transfer: { direction: 'output', items: ['coal'], rate: 4 },
  },
  mine: {
    block: 'hopper',
    position: { x: 6, y: 5, z: 10 },
    stock: [
      { name: 'coal', count: 640 },
      { name: 'raw_iron', count: 640 },
    ],
    transfer: { direction: 'input', items: ['coal', 'raw_*'], rate: 12 },
  },
} as const satisfies Record<string, MachineSetup>

export type ServerName = keyof typeof MACHINES

const text = (value: string) => ({ type: 'string', value })
const compound = (value: object) => ({ type: 'compound', value })
const list = (type: string, value: unknown[]) => ({ type: 'list', value: { type, value } })
const named = (name: string) => compound({ Name: text(JSON.stringify({ text: name })) })
const PAGES = Array.from({ length: 40 }, (_, page) =>
  JSON.stringify({ text: `Page ${page + 1}: ${'Größer, tiefer, weiter. '.repeat(10)}` }),
)

/** What every player starts with. */
export const STARTER_KIT: readonly GameStack[] = [
  { name: 'diamond', count: 128 },
  { name: 'oak_log', count: 192 },
  { name: 'ender_pearl', count: 32 },
  { name: 'iron_pickaxe', count: 1, nbt: compound({ Damage: { type: 'int', value: 0 } }) },
  {
    name: 'diamond_sword',
    count: 1,
    nbt: compound({
      Damage: { type: 'int', value: 17 },
      display: named('Excalibur ✨'),
      Enchantments: list('compound', [
        { id: text('minecraft:sharpness'), lvl: { type: 'short', value: 5 } },
        { id: text('minecraft:mending'), lvl: { type: 'short', value: 1 } },
      ]),
    }),
  },
  {
    name: 'written_book',
    count: 4,
    nbt: compound({ title: text('The Long Way'), author: text('nobody'), pages: list('string', PAGES) }),
  },
]

/** What the storage holds before anybody plays: enough kinds for a second page. */
export const FIRST_CONTENT: readonly GameStack[] = Array.from({ length: 50 }, (_, number) => ({
  name: 'paper',
  count: 200,
  nbt: compound({ display: named(`Ticket ${number + 1}`) }),
}))

/** What a server process is started with. */
export interface ServerSetup {
  readonly name: ServerName
  readonly directory: string
  readonly gamePort: number
  readonly checkpoints: boolean
  /** A node listens behind a proxy that the play can cut. */
  readonly mesh: { readonly port: number; readonly proxy: string }
}

/** What the play asks of a server process. Each request is answered with a list of stacks. */
export type ServerRequest = 'kit' | 'furnish' | 'close-saves' | 'storage' | 'machines' | 'reconciled-debts'
