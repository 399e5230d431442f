import type { Ora } from 'ora'
import type { CommandContext, TextSink } from '../../terminal/context.js'
import { wantsColour } from '../../terminal/output.js'

/** Says on stderr what is going on: a spinner on a terminal, plain lines elsewhere. */
export class ProgressReport {
  private title = ''
  private isInStep = false

  private constructor(
    private readonly stderr: TextSink,
    private readonly spinner: Ora | undefined,
  ) {}

  static async create({ stderr, variables }: CommandContext): Promise<ProgressReport> {
    // A terminal may say that it has no columns (a bare pty); the spinner would divide by them.
    const isWide = stderr.isTTY === true && process.stderr.isTTY && process.stderr.columns > 0
    if (!isWide) return new ProgressReport(stderr, undefined)
    // Ora decides on colours when it is loaded, and ignores NO_COLOR.
    if (!wantsColour(stderr, variables)) process.env.FORCE_COLOR = '0'
    const { default: ora } = await import('ora')
    // Ora must leave stdin alone, so that Ctrl-C still raises SIGINT.
    return new ProgressReport(stderr, ora({ stream: process.stderr, discardStdin: false }))
  }

  /** Shows the work as one step. The steps within it stay silent, so a script can describe faults in its own words. */
  async step<Result>(title: string, work: () => Promise<Result>): Promise<Result> {
    if (this.isInStep) return work()
    this.begin(title)
    this.isInStep = true
    const result = await work().finally(() => {
      this.isInStep = false
    })
    this.done()
    return result
  }

  begin(title: string): void {
    if (this.isInStep) return
    this.title = title
    if (this.spinner) this.spinner.start(title)
    else this.stderr.write(`  ${title}\n`)
  }

  detail(text: string): void {
    if (this.spinner) this.spinner.text = `${this.title}  ${text}`
  }

  done(): void {
    if (!this.isInStep) this.spinner?.succeed(this.title)
  }

  /** Marks the current step as failed. */
  failed(): void {
    if (this.spinner?.isSpinning) this.spinner.fail(this.title)
  }
}
