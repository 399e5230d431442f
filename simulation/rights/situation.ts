import { type ReplicaId, serverOfReplica } from '../../src/base/model/identity.js'
import type { EntryRow } from '../../src/state/model/rows.js'
import type { Mesh } from './mesh.js'
import type { Server } from './server.js'

type Note = (fact: string, holds: boolean) => void

/** A coarse description of a state. The search goes on from the situations that it has tried least. */
export function situationOf(mesh: Mesh): string {
  const facts = new Set<string>()
  const note: Note = (fact, holds) => holds && facts.add(fact)
  const all = [...mesh.running.values()]
  note('stopped', mesh.stopped.size > 0)
  for (const at of all) {
    const { directory, entry, name, partition } = at
    const { gone } = partition.folds
    note('debt', at.rights < 0)
    note('over', gone.retired.size > 0)
    note('ending', gone.fenced.size > 0 && all.some(({ partitions }) => partitions.gone.retired.size > 0))
    note('stranger', at.startup.stage === 'loaded' && all.some((other) => !directory.isMember(other.name)))
    note(
      'unaware',
      partition.states
        .ofServer(name)
        .some(({ replica }) => mesh.circumstances.isFenced(replica) && !gone.has(replica)),
    )
    for (const { last } of partition.ownReplica.folds) {
      facts.add(serverOfReplica(last) === name ? 'own fold' : 'inheriting')
      note('released', partition.folds.isReleased(last))
    }
    if (entry !== undefined) noteCells(mesh, at, entry, note)
  }
  return [...facts].sort().join()
}

function noteCells(
  { running, withDisks }: Mesh,
  { name, partition }: Server,
  entry: EntryRow,
  note: Note,
): void {
  const { folds, own, states, table } = partition
  const isDead = (replica: ReplicaId) => running.get(serverOfReplica(replica))?.replica !== replica
  note(
    'may claim',
    states
      .ofServer(name)
      .some(({ replica }) => isDead(replica) && (folds.rights(entry).get(replica) ?? 0) > 0),
  )
  note('claiming', own.grantsUnderWay(entry) < 0)
  note('queued', own.closedCount > 0)
  for (const row of table.cellsOf(entry)) {
    const writer = partition.replicaAt(table.replicaOf(row))
    const { granted, passed, taken } = table.counterValue(row)
    const isRare = withDisks.some(
      ({ partition: other }) => other.known(writer) < table.numberOf(row) && !other.folds.isReleased(writer),
    )
    note('late writes', isRare && isDead(writer))
    note('included', !folds.counts(row))
    note('passing', (passed ?? taken) !== undefined)
    for (const [receiver, amount] of granted)
      note(amount < 0 ? 'claimed' : isRare ? 'late grant' : 'lent', isDead(receiver))
  }
}
