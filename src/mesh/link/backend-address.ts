/**
 * The address schemes of a server's first and second backend. These addresses are local and are never sent to peers.
 */
export const BACKEND_SCHEMES = ['backend://', 'second-backend://'] as const

/** Where a server is dialled over a backend that it shares with this one. */
export function backendAddress(serverId: string, scheme: string = BACKEND_SCHEMES[0]): string {
  return `${scheme}${serverId}`
}

/** The server at such an address; undefined for any other address. */
export function serverAtBackend(address: string): string | undefined {
  const scheme = BACKEND_SCHEMES.find((each) => address.startsWith(each))
  return scheme && address.slice(scheme.length)
}
