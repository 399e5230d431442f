import type { Given } from '../../admin/routes.js'
import { isLeftForLater } from '../../node/rollback/doubts.js'

type Line = Given<'rollback_draft'>
type Of<Type extends Line['type']> = Omit<Extract<Line, { type: Type }>, 'type'>

export type Row = Of<'row'>
export type Plan = Of<'plan'> & { rows: Row[]; created: Of<'created'>[] }

/** What a server has said about a rollback, which is also the command's JSON output. */
export type Findings = {
  plans: Plan[]
  actors: string[]
  skipped: Of<'skipped'>[]
  doubts: Of<'doubt'>[]
  overfull: Of<'overfull'>[]
  earlier: Of<'earlier'>[]
  restores: Of<'restore'>[]
  halves: NonNullable<Of<'ready'>['halves']>
  unsure: NonNullable<Of<'ready'>['unsure']>
  unsure_count: number
  has_more: boolean
}

export function noFindings(): Findings {
  return {
    plans: [],
    actors: [],
    skipped: [],
    doubts: [],
    overfull: [],
    earlier: [],
    restores: [],
    halves: [],
    unsure: [],
    unsure_count: 0,
    has_more: false,
  }
}

export function addFinding(findings: Findings, line: Exclude<Line, { type: 'ready' }>): void {
  if (line.type === 'plan') findings.plans.push({ ...fieldsOf(line), rows: [], created: [] })
  else if (line.type === 'row') findings.plans.at(-1)!.rows.push(fieldsOf(line))
  else if (line.type === 'created') findings.plans.at(-1)!.created.push(fieldsOf(line))
  else if (line.type === 'actor') findings.actors.push(line.by)
  else if (line.type === 'skipped') findings.skipped.push(fieldsOf(line))
  else if (line.type === 'doubt') findings.doubts.push(fieldsOf(line))
  else if (line.type === 'earlier') findings.earlier.push(fieldsOf(line))
  else if (line.type === 'restore') findings.restores.push(fieldsOf(line))
  else findings.overfull.push(fieldsOf(line))
}

/** Whether operations were left out that a later plan can find. */
export function isPartial({ doubts, skipped }: Findings): boolean {
  return skipped.length > 0 || doubts.some(isLeftForLater)
}

/** Whether a repeat can do more: later, or on another server. */
export function isUnfinished(findings: Findings): boolean {
  return (
    isPartial(findings) ||
    findings.plans.some(
      (plan) => plan.other_worlds.length > 0 || plan.rows.some(({ obstacle }) => obstacle === 'rights'),
    )
  )
}

function fieldsOf<Fields extends { type: string }>({ type: _, ...fields }: Fields): Omit<Fields, 'type'> {
  return fields
}
