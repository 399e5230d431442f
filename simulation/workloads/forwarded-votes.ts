import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import type { Server } from '../cluster/server.js'
import type { Run } from '../run/run.js'
import { attempt } from './attempt.js'
import { untilItComesAbout } from './come-about.js'

const MAILBOX = 'mailbox'
const VOTES = 24
/** The votes come so close together that a server is often still writing one when it gets the next. */
const VOTING_MS = 400
const COLLECT_EVERY_MS = 100
export const COLLECTED_WITHIN_MS = 20_000

/** The reward for a vote, which is an item of its own. */
interface Reward {
  readonly item: string
  readonly amount: bigint
  taken: bigint
}

/**
 * A proxy forwards each vote to several servers of a healed mesh, which deposit its reward under one operation id, while the
 * player collects on one or two servers. The player gets every reward exactly once, and nothing is left to an operator (W29).
 */
export function forwardVotes(run: Run): Promise<void> {
  const random = run.cluster.kernel.random.fork('forwarded-votes')
  const rewards = Array.from({ length: VOTES }, (_, number) => planVote(run, random.fork(number), number))
  return untilItComesAbout(run, 'W29', 'the rewards were not collected', COLLECTED_WITHIN_MS, () => {
    const open = rewards.find(({ amount, taken }) => taken < amount)
    if (open) return `the player has ${open.taken} of ${open.amount} ${open.item}`
    for (const { name, node } of run.cluster.servers) {
      const [left] = node?.storage(MAILBOX).items() ?? []
      if (left) return `${name} still has ${left.item}`
      if (node?.duplicates.list().some(({ storage }) => storage === MAILBOX))
        return `${name} lists a duplicate`
    }
    return undefined
  })
}

function planVote(run: Run, draw: SeededRandom, number: number): Reward {
  const { cluster } = run
  const reward: Reward = { item: `sim:key_${number}`, amount: BigInt(draw.integer(1, 3)), taken: 0n }
  const { amount, item } = reward
  const atMs = draw.uniform() * VOTING_MS
  const spreadMs = draw.pick([0, 1, 10, 100])
  const kind = draw.pick(['deposit', 'insert'] as const)
  for (const server of draw.shuffle(cluster.servers).slice(0, draw.integer(1, 4))) {
    const isPlayerHere = draw.chance(0.5)
    cluster.after(atMs + spreadMs * draw.uniform(), () => {
      attempt(run, server, `reward ${item}`, async (node) => {
        await node.storage(MAILBOX)[kind](item, amount, { operationId: `vote-${number}` }).durable
      })
      if (isPlayerHere) collect(run, reward, server)
    })
  }
  const elsewhere = draw.pick(cluster.servers)
  cluster.after(atMs, () => collect(run, reward, elsewhere))
  return reward
}

function collect(run: Run, reward: Reward, server: Server<MeshNode>): void {
  const { amount, item } = reward
  attempt(run, server, `collect ${item}`, async (node) => {
    const withdrawal = await node.storage(MAILBOX).take(item, 100)
    reward.taken += withdrawal.amount
    run.checked('W29')
    if (reward.taken > amount)
      run.fail('W29', `a reward of ${amount} ${item} has given the player ${reward.taken}`, server.number)
    if (reward.taken < amount && !run.over)
      run.cluster.after(COLLECT_EVERY_MS, () => collect(run, reward, server))
  })
}
