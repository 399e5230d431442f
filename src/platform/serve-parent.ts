/** What a parent may ask its `ForkedProgram`, by name. */
export type ProgramHandlers = Readonly<Record<string, (argument: never) => unknown>>

export interface Question {
  readonly id: number
  readonly name: string
  readonly argument: unknown
}

export type Answer<News> =
  | { readonly id: number; readonly result: unknown }
  | { readonly id: number; readonly error: string }
  | { readonly news: News }

/** Answers the parent's questions in a child process. When the parent lets go or dies, it runs `close` and exits. */
export function serveParent(handlers: ProgramHandlers, close?: () => Promise<void>): void {
  process.on('message', async ({ id, name, argument }: Question) => {
    try {
      send({ id, result: await handlers[name]!(argument as never) })
    } catch (error) {
      send({ id, error: error instanceof Error ? (error.stack ?? error.message) : String(error) })
    }
  })
  const end = async () => {
    await close?.()
    process.exit()
  }
  process.on('disconnect', end)
  // The parent may have died while this program started.
  if (process.connected === false) void end()
}

/** Sends a notification, which answers no question. */
export function reportToParent<News>(news: News): void {
  send({ news })
}

/** Ctrl-C reaches a parent and its children. After this call only the parent acts on it. */
export function leaveInterruptsToParent(): void {
  process.on('SIGINT', () => undefined)
}

function send(message: Answer<unknown>): void {
  if (process.connected) process.send?.(message, undefined, undefined, () => undefined)
}
