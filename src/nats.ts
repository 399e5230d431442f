/**
 * Servers that share a NATS instead of links. It needs the packages `@nats-io/transport-node` and `@nats-io/jetstream`.
 * @module silo-mesh/nats
 */

export {
  NatsBackend,
  type NatsBackendOptions,
  type NatsClientOptions,
} from './backends/nats/nats-backend.js'
