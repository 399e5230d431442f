import { basename } from 'node:path'
import type { AppendFile, Disk, Environment } from '../../base/ports/environment.js'
import { pause } from '../../base/util/deadline.js'
import type { Build } from './build.js'

/** A full disk is simulated as a quota, which needs neither a mount nor root. */
export type DiskCondition = 'good' | 'slow' | 'full'

const SLOW_WRITE_MS = 150

/** The real disk of a server, whose writes can be late, refused or cut short. */
export class FaultyDisk {
  readonly disk: Disk
  private condition: DiskCondition = 'good'
  private affected = 0
  private onTorn: ((bytes: number) => void) | undefined

  constructor(
    private readonly real: Environment,
    private readonly build: Build,
  ) {
    this.disk = replacing(real.disk, {
      openAppend: async (path) => {
        const file = await real.disk.openAppend(path)
        const isJournal = basename(path).startsWith('journal-')
        return replacing(file, { append: (...write) => this.append(file, isJournal, ...write) })
      },
    })
  }

  /** Changes the condition, and returns how many writes the previous one affected. */
  set(condition: DiskCondition): number {
    const { affected } = this
    this.condition = condition
    this.affected = 0
    return affected
  }

  /**
   * Lets only half of the journal's next write reach the file, and never completes it. Resolves with the number of bytes
   * written.
   */
  tear(): Promise<number> {
    return new Promise((resolve) => {
      this.onTorn = resolve
    })
  }

  private async append(
    file: AppendFile,
    isJournal: boolean,
    ...[chunks, options]: Parameters<AppendFile['append']>
  ): Promise<void> {
    const { condition } = this
    const onTorn = isJournal ? this.onTorn : undefined
    if (condition !== 'good') this.affected += 1
    if (condition === 'slow') await pause(this.real.scheduler, SLOW_WRITE_MS)
    if (condition !== 'full' && !onTorn) return file.append(chunks, options)
    const whole = Buffer.concat(chunks)
    const half = whole.subarray(0, whole.length >> 1)
    await file.append([half], options)
    if (!onTorn) throw new this.build.DiskFullError('the quota of this server is used up')
    onTorn(half.length)
    await new Promise(() => undefined)
  }
}

function replacing<Target extends object>(target: Target, methods: Partial<Target>): Target {
  return new Proxy(target, {
    get: (_, name) => {
      const value = Reflect.get(Object.hasOwn(methods, name) ? methods : target, name)
      return typeof value === 'function' ? value.bind(target) : value
    },
  })
}
