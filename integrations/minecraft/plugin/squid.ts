/** The parts of flying-squid that the plugin uses. The package has no types of its own. */
import type { EventEmitter } from 'node:events'
import type { Item } from 'prismarine-item'
import type { Vec3 } from 'vec3'

export interface Slots {
  readonly slots: readonly (Item | null | undefined)[]
  updateSlot(slot: number, item: Item | null): void
}

export interface Player extends EventEmitter {
  readonly _client: EventEmitter & { write(packet: string, fields: object): void }
  readonly uuid: string
  readonly username: string
  readonly inventory: Slots & { selectedItem: Item | null }
  /** By `chunkX,chunkZ`. */
  readonly loadedChunks: Record<string, unknown>
  chat(message: string): void
  kick(reason: string): void
  save(): Promise<void>
}

export interface Server extends EventEmitter {
  readonly registry: {
    readonly itemsByName: Record<string, { id: number } | undefined>
    readonly blocksByName: Record<string, { defaultState: number }>
  }
  readonly players: readonly Player[]
  readonly overworld: { unloadColumn(chunkX: number, chunkZ: number): void }
  readonly commands: {
    add(command: {
      base: string
      info: string
      usage: string
      onlyPlayer: true
      action(text: string, context: { player: Player }): void
    }): void
  }
  getSpawnPoint: () => Promise<Vec3>
  addPlugin(name: string, plugin: { player(player: Player): void }): void
  onBlockInteraction(
    block: string,
    handler: (event: { block: { position: Vec3 }; player: Player }) => boolean,
  ): void
  setBlock(world: unknown, position: Vec3, state: number): Promise<void>
  waitForReady(timeoutMs: number): Promise<unknown>
  err(message: string): void
}

/** The packet `window_click`. Its other fields are the client's own claims, which a server must not trust. */
export interface Click {
  readonly windowId: number
  readonly stateId: number
  readonly slot: number
  /** 0 is a click, and 1 a shift-click. */
  readonly mode: number
}
