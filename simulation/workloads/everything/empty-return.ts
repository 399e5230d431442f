import { coreOf } from '../../../src/node/internals.js'
import type { Run } from '../../run/run.js'
import type { Host, Operator } from '../ageing/operator.js'

const REPLACED_WITHIN_MS = 60_000
/** A mesh that retires a server unasked does so well within this time. */
const LEFT_ALONE_MS = 20_000
/** The links to a server have been steady after this time, and its peers have reached its port. */
const STEADY_MS = 5_000

/** A supervisor restarts a server that has lost its directory. The mesh has heard it end, and replaces it without an operator (F16). */
export async function returnAfterCrash(run: Run, operator: Operator, server: Host): Promise<void> {
  await operator.pass(STEADY_MS)
  operator.wipe(server)
  await operator.whileRefused(server, async () => {
    run.checked('F16')
    const whyNot = () =>
      operator.isReady(server) ? undefined : `${server.name} has not replaced its former self`
    await operator.until('F16', whyNot, REPLACED_WITHIN_MS)
  })
  run.coverage.count('everything', 'replacement')
}

/** A server falls silent, and its machine comes back without the volume. It may have played on, so only an operator retires it (F16). */
export async function returnAfterSilence(run: Run, operator: Operator, server: Host): Promise<void> {
  const replica = await operator.awaitKnown(server)
  const others = run.members.filter((each) => each !== server && !each.heldDown)
  server.heldDown = true
  server.losePower()
  await operator.pass(STEADY_MS)
  operator.wipe(server)
  await operator.whileRefused(server, async () => {
    await operator.pass(LEFT_ALONE_MS)
    run.checked('F16')
    if (others.some(({ node }) => node && coreOf(node).durableState.partitions.gone.has(replica)))
      run.fail('F16', `${server.name} was retired unasked, although nobody heard it end`, server.number)
    await operator.retire(server, replica, others)
    await operator.start(server)
  })
  run.coverage.count('everything', 'empty return after a silence')
}
