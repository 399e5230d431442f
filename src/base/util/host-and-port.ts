export interface HostAndPort {
  readonly host: string
  readonly port: number
}

export const ADDRESS_EXAMPLES = 'host:port expected, like 127.0.0.1:7001 or [::1]:7001'

/** Reads `host:port`, with an IPv6 host in brackets. Returns undefined for anything else. */
export function readHostAndPort(text: string): HostAndPort | undefined {
  const match = /^(?:\[([0-9a-fA-F:.]+)\]|([^\s:/[\]]+)):(\d{1,5})$/.exec(text)
  const port = Number(match?.[3])
  return match && port <= 65_535 ? { host: (match[1] ?? match[2])!, port } : undefined
}
