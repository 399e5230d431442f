import { createHash } from 'node:crypto'
import fs from 'node:fs'

const ADAPTERS = '/sys/class/net'
/** What `addr_assign_type` says of an address that the adapter came with. Containers and tunnels have others. */
const PERMANENT = '0'
/** Adapters that are remembered. */
const MAX_ADAPTERS = 7
const HASH_DIGITS = 8

/**
 * The addresses that the network adapters of this machine came with, hashed, separated by spaces; '' where the system does
 * not say. A machine that is cloned with its machine id gets other ones: two machines with one address cannot share a network.
 */
export async function networkAdapters(directory = ADAPTERS): Promise<string> {
  const names = await fs.promises.readdir(directory).catch(() => [])
  const found = await Promise.all(names.map((name) => permanentAddress(`${directory}/${name}`)))
  const addresses = found.filter((address) => address !== undefined).sort()
  return addresses.slice(0, MAX_ADAPTERS).map(hashed).join(' ')
}

async function permanentAddress(adapter: string): Promise<string | undefined> {
  try {
    // Consider only physical devices, since bridges and the like may have any address.
    await fs.promises.access(`${adapter}/device`)
    const read = async (name: string) => (await fs.promises.readFile(`${adapter}/${name}`, 'utf8')).trim()
    if ((await read('addr_assign_type')) !== PERMANENT) return undefined
    const address = await read('address')
    return /[1-9a-f]/.test(address) ? address : undefined
  } catch {
    return undefined
  }
}

/** Hashes the address, because it must not leave the machine in a backup. */
function hashed(address: string): string {
  return createHash('sha256').update(`silo-mesh ${address}`).digest('hex').slice(0, HASH_DIGITS)
}
