import { setTimeout as sleep } from 'node:timers/promises'
import {
  type AttachedContainer,
  type Position,
  SaveGroupEndedError,
  SaveStateRefusedError,
  type SiloMeshError,
} from 'silo-mesh'
import type { LoadedChunk } from 'silo-mesh/server'
import { Belongings } from './belongings.js'
import type { Holder } from './hands.js'
import type { LooseItems } from './inventory.js'
import type { Plugin } from './plugin.js'
import { BLOCK_SLOTS, type Machines } from './saves.js'

/** A block with slots. A container transfer at its position connects it to a storage. */
export interface Machine {
  readonly position: Position
  /** What it holds in a new world. */
  readonly stock: LooseItems
}

const RELOAD_PAUSE_MS = 1_000

/** The machines of this server's world, which share one save. */
export class WorldMachines {
  private loaded: LoadedChunk<Machines> | undefined

  constructor(private readonly plugin: Plugin) {}

  async load(): Promise<void> {
    const { machines, mesh, stacks, world } = this.plugin
    const loaded = await mesh.loadChunk(world, { onEnded: (reason) => this.ended(reason) })
    if (loaded.session.signal.aborted) return
    for (const { position, stock } of machines) {
      loaded.state[nameOf(position)] ??= new Belongings(stacks, BLOCK_SLOTS, { slots: [], loose: stock })
      this.runNearPlayers(loaded, position)
    }
    this.loaded = loaded
  }

  at(position: Position): Holder | undefined {
    const machine = this.loaded?.state[nameOf(position)]
    return machine && { session: this.loaded!.session, inventory: machine.inventory }
  }

  /** The machines' session ends with that of a player who is taken over in the middle of a deal with a machine. */
  private async ended(reason: Error): Promise<void> {
    this.loaded = undefined
    const mayReload = reason instanceof SaveGroupEndedError || reason instanceof SaveStateRefusedError
    while (mayReload && !this.loaded)
      await this.load().catch((error: SiloMeshError) => {
        if (!error.retryable || error.code === 'NOT_RUNNING') throw error
        return sleep(RELOAD_PAUSE_MS)
      })
  }

  /** Keeps a machine attached to the node while a player has its chunk loaded. */
  private runNearPlayers({ attach, session }: LoadedChunk<Machines>, position: Position): void {
    const { report, server, world } = this.plugin
    const chunk = `${position.x >> 4},${position.z >> 4}`
    let attached: AttachedContainer | undefined
    let isAttaching = false
    const onTick = async () => {
      if (isAttaching) return
      if (!server.players.some(({ loadedChunks }) => chunk in loadedChunks))
        attached = void attached?.detach()
      else if (!attached) {
        isAttaching = true
        attached = await attach(nameOf(position), { world, position }).catch(
          (error: unknown) => void report(error),
        )
        isAttaching = false
      }
    }
    server.on('tick', onTick)
    session.signal.addEventListener('abort', () => server.off('tick', onTick))
  }
}

function nameOf({ x, y, z }: Position): string {
  return `machine:${x},${y},${z}`
}
