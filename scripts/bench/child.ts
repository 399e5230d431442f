import { basename } from 'node:path'
import { ForkedProgram } from '../../src/platform/forked-program.js'
import type { ProgramHandlers } from '../../src/platform/serve-parent.js'

export { reportToParent, serveParent } from '../../src/platform/serve-parent.js'

/** Another process: a server must not share its event loop or its heap with what measures it. */
export class Child<Handlers extends ProgramHandlers> extends ForkedProgram<Handlers> {
  /** `owner` ends the child when it closes. `flags` are options of Node besides those of this process. */
  static start<Handlers extends ProgramHandlers>(
    owner: { onClose(close: () => Promise<void>): void },
    module: URL,
    flags: readonly string[] = [],
  ): Child<Handlers> {
    const child = new Child<Handlers>({ id: basename(module.pathname), module })
    owner.onClose(() => child.stop())
    return child.launch([], {
      serialization: 'advanced',
      execArgv: [...process.execArgv, '--expose-gc', ...flags],
    })
  }
}
