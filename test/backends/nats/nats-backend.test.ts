import { jetstreamManager } from '@nats-io/jetstream'
import { connect } from '@nats-io/transport-node'
import t from 'tap'
import { NatsBackend } from '../../../src/nats.js'
import { backendConformance } from '../../../src/testing.js'
import { answers } from './private-nats.js'

const url = process.env.SILO_TEST_NATS ?? 'nats://127.0.0.1:4222'

const skip = (await answers(url)) ? false : `service missing: no NATS with JetStream at ${url}`

let count = 0
backendConformance(
  (name, body) => t.test(name, { skip }, body),
  () => {
    const prefix = `silo-test-${process.pid}-${count++}`
    return {
      open: () => new NatsBackend({ url, prefix }),
      async close() {
        const connection = await connect({ servers: url })
        const { streams } = await jetstreamManager(connection)
        for await (const name of streams.names())
          if (name.startsWith(`${prefix}-`)) await streams.delete(name)
        await connection.close()
      },
    }
  },
)
