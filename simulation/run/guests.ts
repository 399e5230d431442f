import type { MeshNode } from '../../src/node/mesh-node.js'
import type { Server } from '../cluster/server.js'
import type { RunOptions } from './options.js'
import type { Run } from './run.js'

/** Servers that come and go, and are gone at the end. */
export function guestsOf({ cluster, options }: Run): readonly Server<MeshNode>[] {
  return cluster.servers.slice(lastingIn(options))
}

/** How many of the servers are no guests; they come first. */
export function lastingIn({ guests = 0, names }: RunOptions): number {
  return names.length - guests
}

/** In `long-lives` the last guest has another name at each start. */
export function takesNewNames({ names, workload }: RunOptions, server: number): boolean {
  return workload === 'long-lives' && server === names.length - 1
}

export function isDisposable({ options }: Run, server: number): boolean {
  return options.disposables?.servers.includes(server) === true
}
