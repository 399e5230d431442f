/** A game that takes all its settings from variables. It logs in the players named on standard input, and prints each outcome. */
import { register } from 'node:module'
import { createInterface } from 'node:readline'
import { startServer } from '../../src/server.js'

const { SLOW_UNTIL_FILE, OWN_EXIT } = process.env
// As on a busy machine, the code of the control socket loads only after the peers have answered.
const slowLoader = `
  import { existsSync } from 'node:fs'
  import { setTimeout } from 'node:timers/promises'
  export async function load(url, context, next) {
    while (url.endsWith('/serve-admin.js') && !existsSync(${JSON.stringify(SLOW_UNTIL_FILE)})) await setTimeout(10)
    return next(url, context)
  }`
if (SLOW_UNTIL_FILE) {
  // Its imports are loaded beforehand, or the process would have exited before the start goes on.
  await import(new URL('../../src/admin/serve-admin.js?imports', import.meta.url).href)
  register(`data:text/javascript,${encodeURIComponent(slowLoader)}`)
}

const server = await startServer({
  player: { create: () => ({ gold: 64 }), inventory: (items) => items },
  ...(OWN_EXIT && { exit: (code: number) => console.error(`exit(${code})`) }),
})
console.log(JSON.stringify({ address: server.node.address }))
for await (const id of createInterface({ input: process.stdin })) {
  const outcome = await server.logIn(id).then(
    ({ session, state }) => ({
      had: state.gold,
      banked: Number(session.storage('bank').insert('gold', 1).amount),
    }),
    ({ code, message }) => ({ code, message }),
  )
  console.log(JSON.stringify(outcome))
}
