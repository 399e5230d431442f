import { SaveOwnerUnavailableError, type SaveReconciliation } from 'silo-mesh'
import { ChestWindow, WINDOW_ID } from './chest-window.js'
import type { Holder } from './hands.js'
import type { Plugin } from './plugin.js'
import type { Click, Player } from './squid.js'

export interface Guest extends Holder {
  readonly window: ChestWindow
}

/** Loads a player's inventory, saves it until the player leaves, and gives the player a chest window. */
export async function logIn(
  plugin: Plugin,
  player: Player,
  disconnected: AbortSignal,
): Promise<Guest | undefined> {
  const { mesh, stacks, storage } = plugin
  try {
    const { session, state } = await mesh.logIn(player.uuid, {
      signal: disconnected,
      onEnded: () =>
        sendAway(player, 'Your inventory was opened on another server, or this one is stopping.'),
      onReconciled: (reconciliation) => explain(player, reconciliation),
    })
    if (session.signal.aborted) return undefined
    state.handTo(player)
    const chest = session.storage(storage, { by: `player:${player.username}` })
    const window = new ChestWindow(player, state.inventory, chest, stacks)
    session.signal.addEventListener('abort', () => {
      window.close()
      player._client.removeAllListeners('window_click')
    })
    routeClicks(player, window)
    for (const away of session.awaitedServers)
      player.chat(`Server ${away} is away, so you continue from your last save.`)
    player.chat('Your inventory is loaded. The ender chest is shared with all servers.')
    return { session, inventory: state.inventory, window }
  } catch (error) {
    if (disconnected.aborted) return undefined
    if (error instanceof SaveOwnerUnavailableError)
      sendAway(player, `Please wait for server ${error.serverId}, which has your inventory.`)
    else {
      plugin.report(error)
      sendAway(player, 'Your inventory cannot be loaded. Please ask an operator.')
    }
    return undefined
  }
}

function explain(player: Player, { corrections, serverId, undone }: SaveReconciliation): void {
  if (undone.length > 0)
    player.chat(`Your last moves on server ${serverId} were not saved, and have been undone.`)
  if (corrections.length > 0)
    player.chat(`Your inventory has been corrected for your last moves on server ${serverId}.`)
}

/** The stock listener ignores the window id, so it would apply clicks in the chest to the player's inventory. */
function routeClicks(player: Player, window: ChestWindow): void {
  const stock = player._client.listeners('window_click')
  player._client.removeAllListeners('window_click')
  player._client.on('window_click', (click: Click) => {
    if (click.windowId === WINDOW_ID) window.click(click).catch((error: Error) => player.chat(error.message))
    else for (const listener of stock) listener(click)
  })
  player._client.on('close_window', () => window.close())
}

/** minecraft-protocol closes the socket before the reason of a kick has been compressed, so the chat carries it. */
function sendAway(player: Player, reason: string): void {
  player.chat(reason)
  setTimeout(() => player.kick(reason), 250)
}
