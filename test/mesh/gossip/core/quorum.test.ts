import t from 'tap'
import { ADMISSIONS, type Admission, Quorum } from '../../../../src/mesh/gossip/core/quorum.js'

/** A server's name begins with its admission: `l`oading, a`n`nounced or `a`dmitted. */
const admissionOf = (server: string): Admission =>
  server[0] === 'l' ? 'loading' : server[0] === 'n' ? 'announced' : 'admitted'
const quorumOf = (known: string) => new Quorum(known.split(' '), admissionOf)

t.test('which servers make a quorum', async (t) => {
  for (const [known, holders, isMet] of [
    ['a1 l1', 'a1', true],
    ['a1 l1 l2', 'l1 l2', false],
    ['a1 n1', 'a1', false],
    ['a1 n1', 'a1 n1', true],
    ['a1 n1 n2', 'n1 n2', false],
    ['a1 a2 n1', 'a1 n1', true],
    ['a1 a2 a3 n1 n2', 'a1 n1 n2', false],
    ['a1 a2 a3 n1 n2', 'a1 a2 n2', true],
    ['n1 n2 n3', 'n1 n3', true],
  ] as const)
    t.equal(quorumOf(known).isMetBy(holders.split(' ')), isMet, `${holders} of ${known}`)
})

t.test('any two quorums of up to five servers overlap', async (t) => {
  const disjoint: string[] = []
  for (let size = 1; size <= 5; size++) {
    for (let states = 0; states < 3 ** size; states++) {
      const known = Array.from(
        { length: size },
        (_, at) => `${'lna'[Math.floor(states / 3 ** at) % ADMISSIONS.length]}${at}`,
      )
      const quorum = new Quorum(known, admissionOf)
      for (let set = 0; set < 2 ** size; set++) {
        const side = (bit: number) => known.filter((_, at) => ((set >> at) & 1) === bit)
        if (quorum.isMetBy(side(0)) && quorum.isMetBy(side(1))) disjoint.push(`${side(0)} | ${side(1)}`)
      }
    }
  }
  t.strictSame(disjoint, [])
})

t.test('the number that a quorum holds', async (t) => {
  const held = (known: string, ...numbers: number[]) =>
    quorumOf(known).heldUpTo(known.split(' ').map((server, at) => ({ server, number: numbers[at]! })))
  t.strictSame([held('a1 a2 a3', 9, 2, 5), held('a1 l1', 9, 0), held('a1 n1 n2', 3, 9, 9)], [5, 9, 3])
})
