import type { MeshNode } from '../../src/node/mesh-node.js'
import type { SaveEnvelope } from '../../src/saves/core/save-envelope.js'
import { parseSaveMark } from '../../src/saves/core/save-mark.js'
import {
  type Counts,
  DEPOT,
  type DealerState,
  dealersOf,
  EXCHANGE,
  heldIn,
  isPlayer,
  KIT,
  ORE,
} from '../run/dealers.js'
import type { Run } from '../run/run.js'
import type { Checker } from './checker.js'

type Save = SaveEnvelope<DealerState>

/**
 * No deal is half stored, either in the saves or by way of a hopper (U13). In the end the saves, their debts and the storages
 * hold every item once, and no debt is open that any container of its save could pay (U2).
 */
export function dealsWhole(run: Run): Checker {
  return {
    invariants: ['U13', 'U17', 'U18', 'U2'],
    observe() {
      const saves = savesOf(run)
      const players = saves.filter(({ state }) => isPlayer(state))
      if (players.length === saves.length) return
      const given = players.reduce((sum, { state }) => sum + KIT[ORE]! - heldIn(state, ORE), 0)
      for (const { node, number } of run.members) {
        const banked = node?.storage(DEPOT).visible(ORE) ?? 0n
        if (banked > given)
          run.fail(
            'U13',
            `hoppers have banked ${banked} ore, but the stored players have given ${given}`,
            number,
          )
      }
    },
    atEnd() {
      const { rows } = dealersOf(run)
      if (rows.size === 0) return
      run.checked('U2')
      for (const [id, { envelope }] of rows)
        for (const item of Object.keys(KIT))
          if (owedTo(envelope, item) < 0 && heldIn(envelope.state, item) > 0)
            run.fail('U2', `${id} keeps ${item} although it owes some`, undefined)
      for (const { node, number } of run.members) {
        const wrong = node && miscount(run, bankedOn(node))
        if (wrong) run.fail('U2', `the mesh ends with ${wrong}`, number)
      }
    },
  }
}

/** Called after each statement that has changed these rows, because any moment may be the last before a crash. */
export function requireWholeDeals(run: Run, changed: readonly string[], server: number): void {
  run.checked('U13')
  for (const id of changed)
    for (const partner of dealersOf(run).rows.keys())
      if (storedDeals(run, id, partner) !== storedDeals(run, partner, id))
        run.fail('U13', `a write of ${changed.join(', ')} leaves half a deal of ${id} and ${partner}`, server)
}

/** Another server would load a clean save without asking, and so defeat the repetition of its cut. */
export function requireOpenMarks(run: Run, marks: readonly string[], server: number): void {
  const clean = marks.find((mark) => parseSaveMark(mark)!.isClean)
  if (clean) run.fail('U13', `a cut has the clean mark ${clean}`, server)
}

/** Describes one of these deals that the stored save lacks. */
export function unstoredDeal(run: Run, id: string, deals: Counts): string | undefined {
  const partner = Object.keys(deals).find((each) => storedDeals(run, id, each) < deals[each]!)
  return partner && `a deal of ${id} and ${partner} is not stored`
}

/** The final count needs saves that are closed and reconciled, and servers that agree. */
export function whyNotAtRest(run: Run): string | undefined {
  for (const [id, { envelope, mark }] of dealersOf(run).rows) {
    if (!parseSaveMark(mark)!.isClean) return `the save of ${id} is open`
    if (envelope.carried) return `the save of ${id} carries a mark`
  }
  const present = run.members.filter(({ heldDown }) => !heldDown)
  const views = present.map(({ node }) => node && JSON.stringify(bankedOn(node)))
  return new Set(views).size > 1 ? 'the servers disagree about the storages' : undefined
}

export function bankedOn(node: MeshNode): Counts {
  const banked = (item: string) => node.storage(DEPOT).visible(item) + node.storage(EXCHANGE).visible(item)
  return Object.fromEntries(Object.keys(KIT).map((item) => [item, Number(banked(item))]))
}

/** Describes an item of which the stored saves and these storages have too many or too few. */
export function miscount(run: Run, banked: Counts): string | undefined {
  const saves = savesOf(run)
  const players = saves.filter(({ state }) => isPlayer(state)).length
  for (const [item, each] of Object.entries(KIT)) {
    const saved = saves.reduce((sum, save) => sum + heldIn(save.state, item) + owedTo(save, item), 0)
    if (saved + banked[item]! !== players * each)
      return `${saved} ${item} in saves and ${banked[item]} in storages, but ${players * each} exist`
  }
  return undefined
}

function savesOf(run: Run): Save[] {
  return [...dealersOf(run).rows.values()].map(({ envelope }) => envelope)
}

function storedDeals(run: Run, id: string, partner: string): number {
  return dealersOf(run).rows.get(id)?.envelope.state.deals[partner] ?? 0
}

function owedTo({ debts }: Save, item: string): number {
  return debts.reduce((sum, { amount, text }) => sum + (text === item ? Number(amount) : 0), 0)
}
