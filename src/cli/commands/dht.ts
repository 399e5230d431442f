import type { Command } from 'commander'
import { whenAborted } from '../../base/util/abort.js'
import { DHT_NODES, startDhtNodes } from '../../platform/hyperswarm/dht-nodes.js'
import { checkDhtAddresses } from '../../platform/hyperswarm/probe-dht.js'
import type { CommandContext } from '../../terminal/context.js'
import { printJson } from '../../terminal/output.js'
import { addJson, appendedHostPort, wholeNumber } from './common.js'

const DEFAULT_PORT = 49_737
const HELP = `
Servers that run with --swarm find each other through these nodes. No items, keys or secrets pass them, and they keep
nothing on disk: links that are open live on without them. Run the command on two or three machines for redundancy, each
with --dht <host:port> of the others; the servers take several --dht, too. UDP ports <port> to <port + ${DHT_NODES - 1}> must be open.

The command runs four nodes, since hole punching needs at least three. One address is not enough behind a router
without NAT loopback. Servers announce themselves again within two minutes of the DHT's return.`

interface DhtOptions {
  readonly host: string
  readonly port: number
  readonly dht?: readonly string[]
  readonly json?: boolean
}

export function addDht(program: Command, context: CommandContext): void {
  const command = program
    .command('dht')
    .description('Run a private DHT, for networks without internet')
    .requiredOption('--host <address>', 'IPv4 address of this machine, as the servers reach it')
    .option('--port <port>', 'first UDP port', wholeNumber(1, 65_535 - DHT_NODES + 1), DEFAULT_PORT)
    .option('--dht <host:port>', 'a node on another machine (repeatable)', appendedHostPort)
  addJson(command).addHelpText('after', HELP)
  command.action((options: DhtOptions) => serve(context, options))
}

async function serve(context: CommandContext, { dht = [], host, json, port }: DhtOptions): Promise<void> {
  const { signal, release } = context.interruption()
  try {
    if (dht.length > 0 && (await checkDhtAddresses(dht)) === 0)
      context.stderr.write(
        `warning: no DHT node answers at ${dht.join(', ')}, so these nodes have not joined them yet\n`,
      )
    const nodes = await startDhtNodes({ host, port, others: dht })
    // Behind a router without NAT loopback the nodes cannot reach each other, so none can introduce the others.
    const flags = nodes.addresses.map((address) => `--dht ${address}`).join(' ')
    if (json) printJson(context.stdout, { addresses: nodes.addresses, process_id: process.pid })
    else
      context.stdout.write(
        `${DHT_NODES} DHT nodes run at ${nodes.addresses.join(', ')}; Ctrl-C stops them.
On the servers:  silo-mesh init … --swarm ${flags}
and then:        silo-mesh join - --server <name>
`,
      )
    await whenAborted(signal)
    await nodes.close()
  } finally {
    release()
  }
}
