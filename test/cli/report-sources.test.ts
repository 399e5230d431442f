import t from 'tap'
import { ExitCode } from '../../src/cli/exit-codes.js'
import { reportSources } from '../../src/cli/ledger/report-sources.js'
import type { CommandContext } from '../../src/terminal/context.js'

function reportOn(source: Partial<Parameters<typeof reportSources>[1][number]>) {
  const written: string[] = []
  const context = { stderr: { write: (text: string) => written.push(text) } } as unknown as CommandContext
  const code = reportSources(context, [{ server_id: 'weekend', state: 'unreachable', ...source }])
  return { code, text: written.join('') }
}

t.test('a search names a stopped member only if it may lack some of its lines', async (t) => {
  t.strictSame(reportOn({ stopped_at_ms: 2_000, copied_by: ['lobby'] }), { code: ExitCode.ok, text: '' })
  t.match(reportOn({ stopped_at_ms: 2_000, missing: [{ since_ms: 0, until_ms: 2_000 }] }), {
    code: ExitCode.tryAgain,
    text: /^weekend has been stopped since 1970-.*, so its lines are missing before 1970-.*\n/,
  })
  t.match(reportOn({ copied_by: ['lobby'] }), {
    code: ExitCode.tryAgain,
    text: /^weekend did not answer: .* the copy on lobby\n/,
  })
})
