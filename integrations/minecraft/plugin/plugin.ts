/**
 * A flying-squid plugin for Minecraft 1.20.2. Every ender chest opens one storage that all servers share, machines feed
 * it through container transfers, and inventories are saved so that no crash or change of server doubles an item.
 * integrations/minecraft/README.md walks through it.
 */
import type { GameServer } from 'silo-mesh/server'
import type { Belongings } from './belongings.js'
import { passStack } from './hands.js'
import { type Machine, WorldMachines } from './machines.js'
import { type Guest, logIn } from './players.js'
import type { Machines } from './saves.js'
import type { Player, Server } from './squid.js'
import type { Stacks } from './stacks.js'

export interface PluginOptions {
  /** What `startServer` has returned for the descriptions of `describeSaves`. */
  readonly mesh: Pick<GameServer<Belongings, Machines>, 'loadChunk' | 'logIn' | 'together'>
  readonly stacks: Stacks
  /** The id of the shared storage. */
  readonly storage: string
  /** The id of this server's world. */
  readonly world: string
  readonly machines: readonly Machine[]
}

export interface Plugin extends PluginOptions {
  readonly server: Server
  readonly report: (error: unknown) => void
}

/** Installs the plugin. */
export async function installSharedChest(server: Server, options: PluginOptions): Promise<void> {
  const report = (error: unknown) => server.err(`shared chest: ${String(error)}`)
  const plugin = { ...options, server, report }
  const guests = new WeakMap<Player, Guest | undefined>()
  const machines = new WorldMachines(plugin)
  await machines.load()

  server.addPlugin('shared-chest', {
    player(player) {
      const disconnected = new AbortController()
      player._client.once('end', () => disconnected.abort())
      player.once('asap', () => {
        // The stock save is neither atomic nor marked, and the stock server takes creative packets in every game mode.
        player.save = async () => undefined
        player._client.removeAllListeners('set_creative_slot')
      })
      player.once('spawned', async () => guests.set(player, await logIn(plugin, player, disconnected.signal)))
    },
  })
  server.onBlockInteraction('ender_chest', ({ player }) => {
    guests.get(player)?.window.open()
    return true
  })
  server.onBlockInteraction('barrel', ({ block, player }) => {
    const [barrel, guest] = [machines.at(block.position), guests.get(player)]
    if (barrel && guest) player.chat(passStack(plugin, barrel, guest))
    return true
  })
  server.commands.add({
    base: 'hand',
    info: 'Hands your first stack to another player',
    usage: '/hand <player>',
    onlyPlayer: true,
    action(name, { player }) {
      const friend = server.players.find((other) => other.username === name && other !== player)
      const [from, to] = [guests.get(player), friend && guests.get(friend)]
      if (!from || !to) return player.chat('That player is not here.')
      const outcome = passStack(plugin, from, to)
      player.chat(outcome)
      friend!.chat(`${player.username}: ${outcome}`)
    },
  })
  server.commands.add({
    base: 'search',
    info: 'Opens the shared chest with the items whose id or name contains the text',
    usage: '/search <text>',
    onlyPlayer: true,
    action: (text, { player }) => guests.get(player)?.window.open(text),
  })
}
