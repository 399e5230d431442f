import t from 'tap'
import type { Channel } from '../../../src/base/ports/environment.js'
import { Admission, type AdmissionOptions, UNCONFIRMED } from '../../../src/mesh/link/admission.js'
import type { Hello } from '../../../src/mesh/link/hello.js'

const HELLO = {
  serverId: 'arena',
  replicaId: 'arena@2',
  instanceId: 'b'.repeat(32),
  features: [] as readonly string[],
} as Hello
const CHANNEL = { remotePublicKey: Uint8Array.of(2), initiator: false } as Channel
const FORMER_KEY = Uint8Array.of(1)

const claim = (initiatedHere = false) => ({ initiatedHere, way: 0, instanceId: '' })

function admission(options: Partial<AdmissionOptions>): Admission {
  return new Admission({
    ownServerId: 'a',
    ownInstanceId: 'a'.repeat(32),
    ownFeatures: [],
    holdsName: () => true,
    maxLinks: 8,
    crowdedOut: () => undefined,
    nameOwner: () => undefined,
    refreshNames: async () => true,
    areNamesStale: () => false,
    refusedBy: () => undefined,
    hasDisk: () => true,
    onSuccessor: () => undefined,
    onLoadedNamesake: () => undefined,
    isRetired: () => false,
    refusalByLineage: () => undefined,
    isTrusted: () => true,
    links: new Map(),
    ...options,
  })
}

t.test('only a server that is up to date tells a newcomer that its name is taken', async (t) => {
  const answer = (options: Partial<AdmissionOptions>) =>
    admission({ nameOwner: () => FORMER_KEY, ...options }).admit(HELLO, CHANNEL, claim())
  t.match(await answer({}), { reason: 'name-in-use', detail: /^the name 'arena' belongs/ })
  t.match(await answer({ areNamesStale: () => true }), { reason: 'stopping' }, 'the newcomer tries again')
  t.match(await answer({ refreshNames: async () => false }), { detail: new RegExp(`^${UNCONFIRMED}`) })

  let owner: Uint8Array | undefined = FORMER_KEY
  const refreshNames = async () => {
    owner = undefined
    return true
  }
  t.equal(await answer({ nameOwner: () => owner, refreshNames }), undefined, 'it first reads the strong keys')
})

for (const hasEnded of [false, true])
  t.test(
    `a greeting that ${hasEnded ? 'ends during its admission holds no' : 'goes on holds its'} place`,
    async (t) => {
      const server = admission({})
      const better = claim(true)
      const admitted = server.admit(HELLO, CHANNEL, better)
      if (hasEnded) server.greetingOver(better)
      await admitted
      t.equal((await server.admit(HELLO, CHANNEL, claim()))?.reason, hasEnded ? undefined : 'duplicate-link')
    },
  )
