import { SiloMeshError } from '../../../src/index.js'
import { serveParent } from '../child.js'
import type { Game, Move, Stock } from './game.js'
import { gameOnMesh, type MeshSettings } from './on-mesh.js'
import { gameOnPostgres } from './on-postgres.js'
import { dialThrough, type Routes } from './wires.js'

let game: Game

async function timed(work: () => Promise<unknown>): Promise<number> {
  const sinceMs = performance.now()
  await work()
  return performance.now() - sinceMs
}

const handlers = {
  async start({ mesh, routes, url }: { mesh: MeshSettings | undefined; routes: Routes; url: string }) {
    dialThrough(routes)
    game = await (mesh ? gameOnMesh({ ...mesh, saves: url }) : gameOnPostgres(url))
  },
  logIn: (player: string) => timed(() => game.logIn(player)),
  logOut: (player: string) => timed(() => game.logOut(player)),
  /** Resolves to undefined if the move is refused or falls short. */
  async move(move: Move & { readonly kind: keyof Game['moves'] }) {
    const sinceMs = performance.now()
    const moved = await game.moves[move.kind](move).catch((error: unknown) => {
      if (!(error instanceof SiloMeshError)) throw error
    })
    return moved === move.amount ? performance.now() - sinceMs : undefined
  },
  stock: (rows: readonly Stock[]) => game.stock(rows),
  count: (storages: readonly string[]) => game.count(storages),
}
export type RegionServer = typeof handlers

serveParent(handlers)
