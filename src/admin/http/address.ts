import type { HostAndPort } from '../../base/util/host-and-port.js'

/** The URL under which a browser on this machine reaches a listener. */
export function localUrl({ host, port }: HostAndPort): string {
  const name = { '0.0.0.0': '127.0.0.1', '::': '::1' }[host] ?? host
  return `http://${name.includes(':') ? `[${name}]` : name}:${port}`
}
