import type { MeshNodeOptions } from '../../node/config/config.js'
import { createRealEnvironment } from '../../platform/real-environment.js'
import { assembleGame } from './assembled-game.js'
import type { ChaosGame, GameSettings } from './chaos-game.js'
import { startDescribedGame } from './described-game.js'
import { StoreFaults } from './store-faults.js'

export function startGame(options: MeshNodeOptions, settings: GameSettings): Promise<ChaosGame> {
  const store = new StoreFaults(createRealEnvironment().scheduler, settings.saves.type)
  return (settings.assemblesByHand ? assembleGame : startDescribedGame)(options, settings, store)
}
