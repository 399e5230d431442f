import t, { type Test } from 'tap'
import { coreOf } from '../../src/node/internals.js'
import { findingsOf } from '../findings.js'
import { virtualMesh } from './virtual-mesh.js'

const FILE = '/data/losses.json'
/** The first version of the file, which every later release must read. */
const STORED =
  '{"version":1,"omitted":0,"reports":[{"kind":"doubled","at_ms":1800000000000,"message":"40 diamonds may be lost"}]}'

async function serverWith(t: Test, file?: string) {
  const mesh = virtualMesh(t)
  let node = await mesh.start('a')
  const restart = async (text?: string) => {
    mesh.crash('a', { losePower: true })
    const disk = mesh.diskOf('a')
    if (text !== undefined) disk.restore(new Map([...disk.image(), [FILE, Buffer.from(text)]]))
    node = await mesh.start('a')
  }
  if (file !== undefined) await restart(file)
  const found = () => findingsOf(node, 'saves').map(({ message }) => message)
  return { found, losses: () => coreOf(node).losses, mesh, restart }
}

t.test('a report outlasts a power cut, until it is dismissed', async (t) => {
  const { found, losses, mesh, restart } = await serverWith(t)
  losses().add('doubled', 'a sword exists twice')
  await mesh.pass(1_000)
  await restart()
  t.match(found(), [/^a sword exists twice \(\d{4}-/])
  t.match(await mesh.passUntil(losses().dismiss()), { reports: [/a sword exists twice$/], omitted: 0 })
  await restart()
  t.strictSame(found(), [])
})

t.test('a dismissal that cannot be stored keeps the reports', async (t) => {
  const { found, losses, mesh } = await serverWith(t, STORED)
  mesh.fillDisk('a')
  await t.rejects(mesh.passUntil(losses().dismiss()), { code: 'DISK_FULL' })
  t.match(found(), [/^40 diamonds may be lost \(2027-01-15/])
})

t.test('a damaged file is reported, and does not pass for an empty one', async (t) => {
  const { found } = await serverWith(t, STORED.slice(0, 40))
  t.match(found(), [/losses.json could not be read/])
})

t.test('beyond the limit, the oldest reports are counted', async (t) => {
  const { found, losses } = await serverWith(t)
  for (let number = 1; number <= 1_030; number++) losses().add('doubled', `loss ${number}`)
  t.match(found(), [/^loss 1030\. .* for 1025 more$/])
})
