import { ConfigError } from '../base/model/errors.js'
import { awaitCopiesAtStop } from '../save-stores/save-stores.js'
import type { GameOptions, GameStores } from './game-server.js'
import type { SavePlace } from './places/save-place.js'

/** @throws ConfigError, InvalidArgumentError */
export function storesIn(
  { close, defaultNames, open, ping }: SavePlace,
  game: GameOptions<unknown, unknown>,
): GameStores {
  const { chunk, keepEarlier = {}, player } = game
  const [players, chunks] = [
    player.store ?? defaultNames.players,
    chunk && (chunk.store ?? defaultNames.chunks),
  ]
  if (players === chunks)
    throw new ConfigError('players and chunks need a store each, or their ids could meet')
  const ofPlayers = typeof players === 'string' ? open(players, keepEarlier ? { keepEarlier } : {}) : players
  return {
    players: ofPlayers,
    chunks: typeof chunks === 'string' ? open(chunks, {}) : chunks,
    ...(close && { close }),
    ...(typeof players === 'string' && { copiesKept: awaitCopiesAtStop(ofPlayers) }),
    ...(ping && [players, chunks].some((store) => typeof store === 'string') && { ping }),
  }
}
