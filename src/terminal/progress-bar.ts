import type { CommandContext } from './context.js'

const WIDTH = 30
const REDRAW_MS = 100
/** Outside a terminal, short work prints nothing and long work prints a line this often. */
const LINE_MS = 5_000

/** Shows the progress of long work on stderr: a bar on a terminal, and an occasional line elsewhere. */
export class ProgressBar {
  private shownMs: number
  private isDrawn = false

  constructor(
    private readonly context: CommandContext,
    private readonly title: string,
    private readonly total: number,
  ) {
    this.shownMs = context.environment.clock.monotonicMs()
  }

  update(done: number): void {
    const { environment, stderr } = this.context
    const nowMs = environment.clock.monotonicMs()
    if (nowMs - this.shownMs < (stderr.isTTY ? REDRAW_MS : LINE_MS)) return
    this.shownMs = nowMs
    const share = Math.min(1, done / Math.max(1, this.total))
    const percent = `${Math.floor(100 * share)}%`
    if (!stderr.redraw) stderr.write(`${this.title}: ${percent}\n`)
    else
      stderr.redraw(`${this.title} [${'#'.repeat(Math.round(WIDTH * share)).padEnd(WIDTH, '.')}] ${percent}`)
    this.isDrawn = true
  }

  end(): void {
    if (this.isDrawn) this.context.stderr.redraw?.('')
  }
}
