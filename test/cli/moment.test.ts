import t from 'tap'
import { describeReadings, endOfRange, parseMoment } from '../../src/cli/moment.js'

const NOW_MS = Date.parse('2026-12-27T15:00Z')

t.test('times are read as people type them', async (t) => {
  const meanings = {
    '1h30m': '2026-12-27T13:30Z',
    '1w': '2026-12-20T15:00Z',
    '9:05': '2026-12-27T09:05Z',
    '16:00': '2026-12-26T16:00Z',
    '16:00+02:00': '2026-12-27T14:00Z',
    '2026-12-27': '2026-12-27T00:00Z',
    '2026-12-27 14:00': '2026-12-27T14:00Z',
    '2026-12-27T14:00:01.5Z': '2026-12-27T14:00:01.500Z',
    '2026-12-27 09:00:07 -05:00': '2026-12-27T14:00:07Z',
  }
  for (const [text, meant] of Object.entries(meanings))
    t.equal(parseMoment(text)?.at(NOW_MS), Date.parse(meant), text)
  for (const text of ['', '14', '25:00', '1h30', '2026-02-31 14:00', '14:00 EST'])
    t.equal(parseMoment(text), undefined, text)
})

t.test('a time of day that ends a range follows its beginning', async (t) => {
  for (const [since, until, meant] of [
    ['2026-12-25 14:00', '15:00', '2026-12-25T15:00Z'],
    ['2026-12-25 23:00', '1:00', '2026-12-26T01:00Z'],
    ['14:30', '15:30', '2026-12-27T15:30Z'],
    ['1w', '14:00', '2026-12-27T14:00Z'],
    ['2026-12-25', '1h', '2026-12-27T14:00Z'],
  ] as const)
    t.equal(endOfRange(parseMoment(since), parseMoment(until)!).at(NOW_MS), Date.parse(meant), since)
})

t.test('in another zone, a time without a zone has two readings', async (t) => {
  const { TZ = Intl.DateTimeFormat().resolvedOptions().timeZone } = process.env
  t.teardown(() => Object.assign(process.env, { TZ }))
  const readings = (text: string) => describeReadings(parseMoment(text)!, NOW_MS)
  process.env.TZ = 'America/New_York'
  t.match(readings('2026-12-27 09:00'), /T09:00:00.000Z.*T14:00:00.000Z.*write 2026-12-27T09:00-05:00$/)
  t.match(readings('2026-03-08 04:00'), /-04:00$/, 'just after the clocks have changed')
  t.same(['1h', '09:00Z', '09:00-05:00'].map(readings), [undefined, undefined, undefined])
  process.env.TZ = 'UTC'
  t.equal(readings('09:00'), undefined)
})
