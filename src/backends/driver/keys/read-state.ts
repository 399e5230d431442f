import { applyEntry } from '../../../consensus/group/apply-entry.js'
import { restoreImage } from '../../../consensus/group/snapshot-image.js'
import { StateMachine } from '../../../consensus/kv/state-machine.js'
import type { LogCommand } from '../core/log-command.js'
import type { LogTarget, Restored } from './follow-log.js'
import type { LogEnd } from './log-copy.js'
import type { FoundSnapshot } from './log-snapshots.js'

/** The state that results from reading a backend's log from its beginning, for comparison with the local state. */
export class ReadState implements LogTarget {
  machine = new StateMachine()
  end: LogEnd = { index: 0, term: 0 }
  isEndTrusted = false

  apply(commands: readonly LogCommand[]): void {
    for (const command of commands) {
      applyEntry(this.machine, command)
      this.end = command
      this.isEndTrusted = false
    }
  }

  /** @throws FrameError */
  restore({ end, bytes }: FoundSnapshot): Restored {
    this.machine = restoreImage({ metadata: { ...end, configuration: { voters: [], learners: [] } }, bytes })
    this.end = end
    this.isEndTrusted = true
    return 'restored'
  }

  altered(): void {}
}
