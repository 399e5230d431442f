import t from 'tap'
import { InvalidArgumentError } from '../../../src/base/model/errors.js'
import { type OptionNames, requireKnownOptions } from '../../../src/base/model/options.js'

interface ReadOptions {
  readonly level?: string
  readonly timeoutMs?: number
}

t.test('an option that the call does not know is refused by name', async (t) => {
  const names: OptionNames<ReadOptions> = { level: true, timeoutMs: true }
  requireKnownOptions('read', {}, names)
  requireKnownOptions('read', { level: 'LOCAL', timeoutMs: undefined } as unknown as ReadOptions, names)
  const refused: [unknown, RegExp][] = [
    [{ levle: 'LOCAL' }, /^read: unknown option levle; did you mean level\?$/],
    [{ toString: 1 }, /unknown option toString/],
    [undefined, /^read: an object of options expected$/],
    [null, /an object/],
    ['LOCAL', /an object/],
    [[], /an object/],
  ]
  for (const [given, message] of refused)
    t.throws(
      () => requireKnownOptions('read', given as ReadOptions, names),
      Object.assign(new InvalidArgumentError(''), { message }),
    )
})

t.test('the compiler holds the names against the type', async (t) => {
  // @ts-expect-error: lacks timeoutMs
  const lacking: OptionNames<ReadOptions> = { level: true }
  // @ts-expect-error: one too many
  const excess: OptionNames<ReadOptions> = { level: true, timeoutMs: true, mode: true }
  t.ok(lacking && excess)
})
