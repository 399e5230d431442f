import type { History } from './history/history.js'
import type { Play } from './history/plays.js'
import { loginsOf, unsavedGifts } from './judge/players/gifts.js'

/** What the players of a run did, as `--json` prints it. */
export type PlayerFigures = {
  readonly players: number
  readonly logins: number
  readonly logins_refused: number
  /** The logins that loaded a save from another server. */
  readonly switches: number
  /** Those of them that took the save over from that server. */
  readonly take_overs: number
  /** The insertions, takes and trades that moved something. */
  readonly moves: number
  readonly gifts: number
  /** The items of gifts outside deals that a crash left in neither save, or in both. They are no part of `lost` and `duplicated`. */
  readonly unsaved_gifts_lost: number
  readonly unsaved_gifts_duplicated: number
}

export function playerFiguresOf(history: History): PlayerFigures {
  const logins = loginsOf(history)
  const opened = [...logins.values()].filter(({ outcome }) => outcome === 'ok')
  const switches = opened.flatMap(({ awaited = [], loaded, server }) => {
    const former = loaded && logins.get(loaded.login)?.server
    return former && former !== server ? [{ isTakeOver: awaited.includes(former) }] : []
  })
  const count = (isCounted: (play: Play) => boolean) => history.plays.filter(isCounted).length
  const risked = unsavedGifts(history).filter(({ isRisked }) => isRisked)
  const items = (sign: number) => risked.reduce((sum, { surplus }) => sum + Math.max(0, sign * surplus), 0)
  return {
    players: history.run.players?.names.length ?? 0,
    logins: opened.length,
    logins_refused: count(({ outcome, type }) => type === 'login' && outcome === 'failed'),
    switches: switches.length,
    take_overs: switches.filter(({ isTakeOver }) => isTakeOver).length,
    moves: count((play) => 'moved' in play && play.moved !== 0),
    gifts: count(({ outcome, type }) => type === 'gift' && outcome === 'ok'),
    unsaved_gifts_lost: items(-1),
    unsaved_gifts_duplicated: items(1),
  }
}

/** Tells the same in sentences. It returns none for a run without players. */
export function describePlayers(figures: PlayerFigures): string[] {
  if (figures.players === 0) return []
  const { unsaved_gifts_lost: lost, unsaved_gifts_duplicated: duplicated } = figures
  const times = (count: number) => (count === 1 ? 'once' : `${count.toLocaleString('en')} times`)
  return [
    `${figures.players} players used a vault or the shop ${times(figures.moves)}, and handed items to a friend ${times(figures.gifts)}.`,
    `They changed servers ${times(figures.switches)}, ${times(figures.take_overs)} without the help of the server that they had left, and were told to try again ${times(figures.logins_refused)}.`,
    ...(lost + duplicated > 0
      ? [
          `A crash caught gifts that were made without together(), and that only one friend had saved: of their items ${lost} vanished and ${duplicated} doubled.`,
        ]
      : []),
  ]
}
