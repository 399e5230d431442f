import type { Command } from 'commander'
import { OverloadedError } from '../../base/model/errors.js'
import type { CommandContext } from '../../terminal/context.js'
import { painter, printJson, printTable } from '../../terminal/output.js'
import { addClientOptions, ask, type CommonOptions } from './common.js'
import { describeVerdict, REMEDY_OF_SILENCE } from './doctor.js'

export function addStatus(program: Command, context: CommandContext): void {
  const command = program.command('status').description('Show the status of a running server')
  addClientOptions(command).action((options: CommonOptions) => status(context, options))
}

async function status(context: CommandContext, options: CommonOptions): Promise<void> {
  const { stdout, variables } = context
  const status = await ask(context, options, 'status', {}).catch((error: unknown) => {
    throw error instanceof OverloadedError
      ? new OverloadedError(`${error.message}. ${REMEDY_OF_SILENCE}`)
      : error
  })
  const health = await ask(context, options, 'health', {}).catch((error: Error) => {
    context.stderr.write(`warning: the health is unknown: ${error.message}\n`)
    return undefined
  })
  if (options.json) {
    printJson(stdout, { ...status, ...(health && { verdict: health.verdict, findings: health.findings }) })
    return
  }
  const paint = painter(stdout, variables)
  const lines: [string, string][] = [
    ['server', `${paint(status.server_id, 'strong')} of ${status.cluster_id}`],
    ['address', status.address === '' ? '(only dials)' : status.address],
    ['replica', status.replica],
    ['journal', paint(status.journal, status.journal === 'ok' ? 'good' : 'bad')],
    ['durability', status.durability],
    ['links', `${status.links} open, ${status.members} servers known`],
    ['up for', span(status.uptime_ms)],
  ]
  if (health) {
    const pointer = health.findings.length > 0 ? '; see `silo-mesh doctor`' : ''
    lines.unshift(['health', describeVerdict(health, paint) + pointer])
  }
  for (const relay of ['backend', 'second_backend', 'swarm'] as const) {
    if (!status[relay]) continue
    const { connected, name, problem } = status[relay]
    const state = connected
      ? `${name}, connected`
      : paint(`${name} is away: ${problem ?? 'no answer yet'}`, 'bad')
    lines.push([relay === 'swarm' ? relay : 'backend', state])
    if (status[relay].store) lines.push(...storeLines(status[relay].store, paint))
  }
  const dormant = status.partitions.reduce((sum, { dormant_cells = 0 }) => sum + dormant_cells, 0)
  const cells = status.partitions.reduce((sum, partition) => sum + partition.cells, 0)
  if (dormant > 0) lines.push(['dormant', `${dormant} of ${cells} cells belong to storages that sleep`])
  if (status.ledger_copies) {
    const { bytes, is_cut_by_size, max_bytes, reach_ms } = status.ledger_copies
    const mebibytes = (count: number) => (count / 2 ** 20).toFixed(1)
    const size = `${mebibytes(bytes)} of ${mebibytes(max_bytes)} MiB`
    const cut = is_cut_by_size ? '; the size limit has removed older lines' : ''
    lines.push(['copies', `of other servers' ledgers reach back ${span(reach_ms)}, in ${size}${cut}`])
  }
  if (status.standing && status.standing !== 'ready')
    lines.push(['standing', paint(status.standing, 'doubtful')])
  if (status.copying) {
    const { bytes, phase, source, total_bytes } = status.copying
    const megabytes = (count: number) => (count / 1e6).toFixed(1)
    lines.push([
      'copying',
      `${phase} the packs of ${source}: ${megabytes(bytes)} of ${megabytes(total_bytes)} MB`,
    ])
  }
  if (status.numbering_held) {
    const waiting = status.partitions.reduce((sum, { unnumbered }) => sum + unnumbered, 0)
    lines.push([
      'waiting',
      `has not heard from its peers since it started; local writes to ${waiting} entries are not replicated until then`,
    ])
  }
  if (status.strong_stopped !== null)
    lines.push(['strong', paint(`stopped: ${status.strong_stopped}`, 'bad')])
  if (status.strong_problem !== null) lines.push(['strong', paint(status.strong_problem, 'bad')])
  if (status.name_refused !== null) lines.push(['name', paint(`refused by ${status.name_refused}`, 'bad')])
  for (const { most, used, what } of status.nearly_full)
    lines.push(['limits', paint(`${used} of at most ${most} ${what}`, 'doubtful')])
  if (status.formers_wait_for.length > 0) {
    const missing = status.formers_wait_for.join(', ')
    lines.push(['rights', `held by earlier incarnations of this server are waiting for ${missing}`])
  }
  if (status.freeing_waits_for.length > 0)
    lines.push([
      'memory',
      `for used-up items cannot be freed until these servers respond: ${status.freeing_waits_for.join(', ')}`,
    ])
  for (const { phase, server_id, waits_for } of status.retiring)
    lines.push([
      'retired',
      `${server_id} ${phase === 'taken' ? 'is being reclaimed by' : 'will be reclaimed after reports from'} ${waits_for.join(', ') || 'all'}`,
    ])
  if (status.written_elsewhere.length > 0) {
    const others = status.written_elsewhere.join(', ')
    lines.push([
      'rights',
      `held by ${others} stay out of reach, because another process may still use them: see \`silo-mesh reclaim\``,
    ])
  }
  for (const [name, value] of lines) stdout.write(`${name.padEnd(11)}${value}\n`)
  const rows = status.partitions.map(({ partition, cells, complete, version_vector, checksum }) => [
    partition === '' ? '(shared)' : partition,
    String(cells),
    String(Object.keys(version_vector).length),
    complete ? 'yes' : paint('catching up', 'doubtful'),
    (checksum >>> 0).toString(16).padStart(8, '0'),
  ])
  printTable(stdout, ['partition', 'cells', 'replicas', 'complete', 'checksum'], rows)
}

interface StoreReport {
  readonly for_ms: number
  readonly identity: string | null
  readonly loses_on_crash: string | null
  readonly strong_keys: { readonly epoch: number; readonly open: boolean; readonly revision: number } | null
}

const CRASH_LOSSES: Readonly<Record<string, string>> = {
  latest: 'its most recent writes',
  everything: 'all of its data',
}

function storeLines(
  { for_ms, identity, loses_on_crash, strong_keys: keys }: StoreReport,
  paint: ReturnType<typeof painter>,
): [string, string][] {
  const lines: [string, string][] = [['', `for ${span(for_ms)}${identity ? `, as ${identity}` : ''}`]]
  const loss = CRASH_LOSSES[loses_on_crash ?? '']
  if (loss) lines.push(['', paint(`if the backend crashes, it loses ${loss}`, 'doubtful')])
  if (keys) {
    const state = keys.open ? 'in the backend' : paint('wait for the backend', 'bad')
    lines.push(['strong', `${state}, epoch ${keys.epoch}, revision ${keys.revision}`])
  }
  return lines
}

function span(milliseconds: number): string {
  const seconds = Math.floor(milliseconds / 1000)
  if (seconds < 60) return `${seconds} s`
  if (seconds < 3600) return `${Math.floor(seconds / 60)} min ${seconds % 60} s`
  return `${Math.floor(seconds / 3600)} h ${Math.floor((seconds % 3600) / 60)} min`
}
