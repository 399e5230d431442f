import t from 'tap'
import { NatsBackend } from '../../../src/nats.js'
import { backendConformance } from '../../../src/testing.js'
import { answers, removeStreams } from './private-nats.js'

const url = process.env.SILO_TEST_NATS ?? 'nats://127.0.0.1:4222'

const skip = (await answers(url)) ? false : `service missing: no NATS with JetStream at ${url}`

let count = 0
backendConformance(
  (name, body) => t.test(name, { skip }, body),
  () => {
    const prefix = `silo-test-${process.pid}-${count++}`
    return {
      open: () => new NatsBackend({ url, prefix }),
      close: () => removeStreams(url, prefix),
    }
  },
)
