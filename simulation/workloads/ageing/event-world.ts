import type { SeededRandom } from '../../../src/base/util/seeded-random.js'
import type { MeshNode } from '../../../src/node/mesh-node.js'
import type { Run } from '../../run/run.js'
import type { Absences } from './absences.js'
import type { Host, Operator } from './operator.js'

const WORLD = 'event'
const PRIZE = 'sim:prize'
const PRIZES = 5n
/** No fault lasts so long. */
const LIMIT = { timeoutMs: 30_000 }

const chestOf = (node: MeshNode) => node.storage('prizes', { world: WORLD })

/**
 * A member and a match server are the only hosts of a world. The member stops with a standing report, and the other server then
 * leaves (F14) or is lost, so that the member alone holds its writes. The member must get all of the items at its return (F10).
 */
export async function playEventWorld(
  run: Run,
  random: SeededRandom,
  { absences, operator }: { readonly absences: Absences; readonly operator: Operator },
  { match, member }: { readonly match: Host; readonly member: Host },
): Promise<void> {
  const host = (server: Host) =>
    operator.insist('H2', server, 'adding a world', (node) => node.worlds.add(WORLD, LIMIT))
  await host(member)
  await operator.start(match)
  await operator.until('C2', () =>
    match.node?.worlds.otherHosts(WORLD).includes(member.name)
      ? undefined
      : `${match.name} knows no host of its world`,
  )
  await host(match)
  await operator.call(match, 'a deposit', (node) => chestOf(node).deposit(PRIZE, PRIZES).durable)
  await operator.insist('C2', match, 'spreading a deposit', (node) => node.flush('STRONG', LIMIT))
  const replica = await operator.awaitKnown(match)
  const isLost = run.options.nonVoters!.includes(match.number) && random.chance(0.5)
  if (!(await absences.stop(member))) await operator.start(member)
  else
    run.coverage.count(
      'ageing',
      isLost ? 'stopped member alone holds writes' : 'world left to a stopped member',
    )
  if (isLost) {
    operator.wipe(match)
    await operator.retire(match, replica, run.members)
  } else await operator.depart(match, 'F14')
  await operator.start(member)
  await operator.until('F10', () => {
    const takeable = member.node && chestOf(member.node).takeable(PRIZE)
    return takeable === PRIZES ? undefined : `${member.name} has inherited ${takeable} of ${PRIZES} items`
  })
}

/** Call it once the retirement of the other host is over. */
export function endEventWorld(operator: Operator, member: Host): Promise<void> {
  return operator.insist('H2', member, 'dropping a world', (node) => node.worlds.drop(WORLD, { force: true }))
}
