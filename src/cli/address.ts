import { ADDRESS_EXAMPLES, type HostAndPort, readHostAndPort } from '../base/util/host-and-port.js'
import { UsageError } from './errors.js'

/** `source` is the flag or variable that gave the text. @throws UsageError */
export function parseHostAndPort(text: string, source = '--listen'): HostAndPort {
  const address = readHostAndPort(text)
  if (!address) throw new UsageError(`${source} ${JSON.stringify(text)}: ${ADDRESS_EXAMPLES}`)
  return address
}
