import { RAFT_DEFECTS, type RaftDefect } from '../../../simulation/mutants/raft-defects.js'
import { override } from '../../../simulation/override.js'

/** Runs `action` with one rule of the core broken on purpose, and mends it again. */
export function withDefect<T>(defect: RaftDefect, action: () => T): T {
  const mend = breakRule(defect)
  try {
    return action()
  } finally {
    mend()
  }
}

/** Breaks a rule until what it returns is called. */
export function breakRule(defect: RaftDefect): () => void {
  const mends: (() => void)[] = []
  RAFT_DEFECTS[defect]((target, method, replace) => mends.push(override(target, method, replace)))
  return () => {
    for (const mend of mends.splice(0)) mend()
  }
}
