import { override } from '../../simulation/override.js'

/** A public method of the package, as plain data that another process can receive. */
export interface PublicMethod {
  /** The URL of the built module that exports the class. */
  readonly module: string
  readonly className: string
  readonly method: string
  readonly isStatic: boolean
}

type Methods = Record<string, (...args: unknown[]) => unknown>

export function nameOf({ className, method }: PublicMethod): string {
  return `${className}.${method}`
}

/** Notes which methods run in this process, whether a workload calls them itself or through another method. */
export class MethodCalls {
  readonly called = new Set<string>()
  readonly #restorers: (() => void)[] = []

  async watch(methods: readonly PublicMethod[]): Promise<void> {
    const { called } = this
    for (const each of methods) {
      const owner = (await import(each.module))[each.className]
      const target: Methods = each.isStatic ? owner : owner.prototype
      const name = nameOf(each)
      const restore = override(target, each.method, (original) => {
        return function (this: Methods, ...args) {
          called.add(name)
          return original.apply(this, args)
        }
      })
      this.#restorers.push(restore)
    }
  }

  stop(): void {
    for (const restore of this.#restorers.splice(0)) restore()
  }
}

/** How the methods that no workload has called differ from the kept list. */
export interface CallReport {
  readonly uncalled: readonly string[]
  /** Uncalled methods that the list lacks. Any of these fails the run. */
  readonly unlisted: readonly string[]
  /** Entries that the list no longer needs. */
  readonly needless: readonly string[]
}

export function reportOnCalls(
  methods: readonly PublicMethod[],
  called: ReadonlySet<string>,
  listed: readonly string[],
): CallReport {
  const uncalled = methods
    .map(nameOf)
    .filter((name) => !called.has(name))
    .sort()
  return {
    uncalled,
    unlisted: uncalled.filter((name) => !listed.includes(name)),
    needless: listed.filter((name) => !uncalled.includes(name)),
  }
}
