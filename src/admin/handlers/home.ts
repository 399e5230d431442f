import type { MeshNode } from '../../node/mesh-node.js'
import type { Handlers } from '../handler.js'
import type { homeRoutes } from '../routes/home.js'
import { toWire } from '../wire.js'

export function homeHandlers({ home }: MeshNode): Handlers<typeof homeRoutes> {
  return {
    home: async () => toWire(home.view()),
    home_move: async ({ accept_data_loss: acceptDataLoss, place, timeout_ms: timeoutMs }) =>
      toWire(await home.move(place, { acceptDataLoss, timeoutMs })),
  }
}
