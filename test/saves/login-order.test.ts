// Of overlapping logins, the newest wins (U24).

import t, { type Test } from 'tap'
import { decodeTuple } from '../../src/base/codec/safe-cbor.js'
import type { SaveSession } from '../../src/index.js'
import { parseSaveMark } from '../../src/saves/core/save-mark.js'
import {
  answerFromTuple,
  encodeAnswer,
  encodeRequest,
  requestFromTuple,
} from '../../src/saves/handover/handover-messages.js'
import { TestMesh } from '../../src/testing.js'

type Hero = { bag: Record<string, number> }
const PLAYER = { create: (): Hero => ({ bag: { 'game:coin': 100 } }), inventory: ({ bag }: Hero) => bag }
const GAPS_MS = [3, 15, 45, 100]

async function network(t: Test, revive = (_server: string, saved: Hero): Hero => saved) {
  const mesh = new TestMesh({ databaseMs: 40, roundTripMs: 2 })
  t.teardown(() => mesh.stop())
  const start = (name: string) =>
    mesh.startServer(name, { player: { ...PLAYER, revive: (saved: unknown) => revive(name, saved as Hero) } })
  const servers = { a: await start('a'), b: await start('b'), c: await start('c') }
  await mesh.pass(3_000)

  /** Begins a login on each of these servers, and says what has become of them. */
  async function race(id: string, route: string, gapMs: number): Promise<string[]> {
    const logins: Promise<SaveSession | string>[] = []
    for (const name of route) {
      const login = servers[name as keyof typeof servers].logIn(id)
      logins.push(
        login.then(
          ({ session }) => session,
          ({ code, message }) => code ?? message,
        ),
      )
      await mesh.pass(gapMs)
    }
    const outcomes = await mesh.passUntil(Promise.all(logins))
    await mesh.pass(200)
    return outcomes.map((each) => (typeof each === 'string' ? each : (each.signal.reason?.code ?? 'plays')))
  }
  return { mesh, race, servers }
}

for (const before of ['new', 'offline', 'online'] as const)
  t.test(`only the newest login remains of a player who is ${before}`, async (t) => {
    const { mesh, race, servers } = await network(t)
    for (const route of ['aaa', 'bc', 'bca'])
      for (const gapMs of GAPS_MS) {
        const id = `${route}-${gapMs}`
        const earlier = before === 'new' ? undefined : await mesh.passUntil(servers.a.logIn(id))
        if (before === 'offline') await mesh.passUntil(earlier!.session.close())
        const expected = [...Array(route.length - 1).fill('SCOPE_CLOSED'), 'plays']
        t.strictSame(await race(id, route, gapMs), expected, id)
      }
  })

t.test('an older login remains if the newer one fails', async (t) => {
  const { mesh, race, servers } = await network(t, (server, saved) => {
    if (server === 'c') throw new Error('banned')
    return saved
  })
  for (const gapMs of GAPS_MS.slice(0, 2)) {
    const id = `player-${gapMs}`
    await mesh.passUntil(servers.a.logIn(id))
    t.equal((await race(id, 'bc', gapMs))[0], 'plays', id)
  }
})

t.test('the age of a login travels where 1.0.0 has an offset of 0', async (t) => {
  const text = 'save1:f03d0969:open:0123456789ab:mark1:a:1:0123456789ab:player:ann'
  const mark = parseSaveMark(text)!
  const hex = (bytes: Uint8Array) =>
    Buffer.from(bytes).toString('hex').replace(Buffer.from(text).toString('hex'), '…')
  const plain = { step: 'fence', mark, offset: 0 } as const
  const aged = { ...plain, loginAgeMs: 300 }
  const refusal = { status: 'overtaken', loginAgeMs: 300 } as const
  t.equal(hex(encodeRequest(plain)), '84181c007842…00')
  t.equal(hex(encodeRequest(aged)), '84181c007842…19012c')
  t.equal(hex(encodeAnswer(aged, refusal)), '86181d007842…19012c0460')
  for (const request of [plain, aged])
    t.strictSame(requestFromTuple(decodeTuple(encodeRequest(request))), request)
  t.strictSame(answerFromTuple(decodeTuple(encodeAnswer(aged, refusal))), refusal)
})
