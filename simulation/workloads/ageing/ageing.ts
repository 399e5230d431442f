import type { Run } from '../../run/run.js'
import { watchSwallowedErrors } from '../../run/swallowed-errors.js'
import { saves } from '../saves.js'
import type { Workload } from '../workload.js'
import { Seasons } from './seasons.js'

const stories = new WeakMap<Run, Seasons>()

/**
 * The long life of a mesh, in which all features meet dozens of changes of its membership.
 *
 * Each seed draws its own mix of sessions, deals, keepers, members, disposable servers, packs, unique and large items, worlds and
 * garbage collection.
 * Twelve match servers then join and leave, die with their disks or reuse a name, while members are off and an operator
 * restarts, restores, replaces and retires the lasting servers. A strong transaction may have only six comparisons, so that
 * one which grows with the mesh meets its limit.
 *
 * A run has two such seasons. Each ends in a calm, in which every retirement must end (F9) and all servers must agree, even
 * while members with standing reports stay off. These return as they were, from a backup, as a copy or without the option,
 * and some on a retired server's side of a split (F10). What was acknowledged before a calm must survive every later loss
 * of a disk.
 *
 * Most seeds keep ledgers, and then have an operator who uses backups, rollbacks and restores of players (desk.ts). These must be
 * right whenever they do not warn, and must not warn of a stopped member whose data the others have (F14).
 * At the end, the only host of a world may be retired and return (F15).
 *
 * The workload also fails on a swallowed error (N4), and on a collection that has grown since the first calm or still names
 * most of the retired servers (M1). growth.ts lists the exempt collections with their reasons.
 */
export const ageing: Workload = {
  name: 'ageing',
  begin(run) {
    watchSwallowedErrors(run)
    const seasons = new Seasons(run, run.cluster.kernel.random.fork('ageing'))
    stories.set(run, seasons)
    void seasons.play()
  },
  hasEnded: (run) => stories.get(run)!.hasEnded,
  finish: (run) => saves.finish?.(run),
}
