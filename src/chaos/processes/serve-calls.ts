import type { Answer, Call, Handlers } from './calls.js'

/** Answers the parent's calls in a child process, and returns a function that sends the parent a notification. */
export function serveCalls<Methods, News>(handlers: Handlers<Methods>): (news: News) => void {
  const say = (message: Answer<News>) => {
    if (process.connected) process.send?.(message, undefined, undefined, () => undefined)
  }
  process.on('message', ({ id, method, params }: Call) => {
    const handler = handlers[method as keyof Methods] as (params: unknown) => Promise<unknown>
    handler(params).then(
      (result) => say({ id, result: result ?? null }),
      (error: unknown) =>
        say({ id, error: error instanceof Error ? (error.stack ?? error.message) : String(error) }),
    )
  })
  // The child exits with its parent. Ctrl-C reaches both, and only the parent acts on it.
  process.on('disconnect', () => process.exit())
  process.on('SIGINT', () => undefined)
  return (news) => say({ news })
}
