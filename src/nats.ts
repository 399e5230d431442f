/**
 * A backend that lets servers share NATS JetStream instead of linking directly. It needs the packages
 * `@nats-io/transport-node` and `@nats-io/jetstream`.
 * @module silo-mesh/nats
 */

export {
  NatsBackend,
  type NatsBackendOptions,
  type NatsClientOptions,
} from './backends/nats/nats-backend.js'
