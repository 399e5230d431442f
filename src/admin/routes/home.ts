import * as v from 'valibot'
import { call } from '../route.js'
import { flag, timeout } from './fields.js'

export const MOVE_TIMEOUT_MS = 60_000

const home = v.object({
  place: v.string(),
  epoch: v.number(),
  moving_to: v.nullable(v.string()),
  problem: v.nullable(v.string()),
})

/** Where the strong keys are. */
export const homeRoutes = {
  home: call('GET /v1/home', 'Show where the strong keys are', {}, home),
  home_move: call(
    'POST /v1/home',
    'Move the strong keys to the mesh, or to a backend by its name',
    { place: v.string(), accept_data_loss: flag, timeout_ms: timeout(MOVE_TIMEOUT_MS, MOVE_TIMEOUT_MS) },
    home,
  ),
}
