/** Test tools of the main package. They are not among its exports, so they are loaded by their place in its build. */
const load = (file: string) =>
  import(new URL(`dist/src/platform/${file}`, import.meta.resolve('silo-mesh/package.json')).href)

export const { freePort }: typeof import('../../../dist/src/platform/free-port.js') =
  await load('free-port.js')
export const { Lane, LinkProxy }: typeof import('../../../dist/src/platform/link-proxy.js') =
  await load('link-proxy.js')
export const { ForkedProgram }: typeof import('../../../dist/src/platform/forked-program.js') =
  await load('forked-program.js')
export const { reportToParent, serveParent }: typeof import('../../../dist/src/platform/serve-parent.js') =
  await load('serve-parent.js')
export const { createRealEnvironment }: typeof import('../../../dist/src/platform/real-environment.js') =
  await load('real-environment.js')
export const { holdsWithin }: typeof import('../../../dist/src/base/util/deadline.js') =
  await load('../base/util/deadline.js')
