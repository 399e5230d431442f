/**
 * Starts a game server. It assembles a node, its stores, its sessions and the operator's socket, all of which the
 * other entry points also offer one by one.
 * @module silo-mesh/server
 */

export {
  AbortedError,
  AddressInUseError,
  BackendLoginError,
  BackendPermissionError,
  BackendReadOnlyError,
  BackendRefusedError,
  BackendSchemaError,
  BackendTlsError,
  BackendUnreachableError,
  CertificateError,
  CheckpointForeignError,
  CheckpointTooOldError,
  CheckpointUnknownError,
  ConfigError,
  ConflictError,
  DamagedStateError,
  DefinitionMissingError,
  DepartureRefusedError,
  DhtAddressError,
  DialError,
  DirectoryInUseError,
  DiskError,
  DiskFullError,
  DisposableError,
  FileNotFoundError,
  ForeignStateError,
  ForeignStoreError,
  FrameError,
  HandOverFailedError,
  HomeMovingError,
  InsufficientQuantityError,
  InsufficientRightsError,
  InvalidArgumentError,
  InvariantViolation,
  JoinRefusedError,
  JournalDamagedError,
  JournalFailedError,
  JournalFormatError,
  LevelNotReachedError,
  LinkRefusedError,
  LockLostError,
  LockReentryError,
  LockTimeoutError,
  NoLastingServerError,
  NoQuorumError,
  NotConnectedError,
  NotFoundError,
  NotLoadedError,
  NotRunningError,
  ObserverError,
  OutcomeUnknownError,
  OutdatedStateError,
  OverloadedError,
  ReadLevelNotReachedError,
  RetirementRefusedError,
  RevisionCompactedError,
  SaveCallbackError,
  SaveDamagedError,
  SaveGroupEndedError,
  SaveInUseError,
  SaveOverdueError,
  SaveOwnerRetiredError,
  SaveOwnerUnavailableError,
  SaveStateRefusedError,
  SaveStoreForeignError,
  SaveStoreReplacedError,
  SaveTooNewError,
  SaveUnverifiableError,
  SaveWriteStalledError,
  ScopeClosedError,
  ServerRetiredError,
  SiloMeshError,
  StorageDamagedError,
  StorageFullError,
  StoreWentBackError,
  SwarmError,
  TogetherRefusedError,
  TradeRefusedError,
  TrustChangeRefusedError,
  UnknownBackendError,
  WorldNotHostedError,
} from './base/model/errors.js'
export type { PreparedItem } from './base/model/items/item-key.js'
export type { Container, ContainerStack } from './items/containers/container.js'
export type { ServerKind } from './node/config/kinds.js'
export type { MeshNode } from './node/mesh-node.js'
export type { InventoryChange } from './saves/core/save-correction.js'
export type { ItemCounts } from './saves/inventory/plain-inventory.js'
export { type SlotMapping, slotContainer } from './saves/inventory/slot-container.js'
export type { FormerStore, SaveFailure, SaveStore } from './saves/save-options.js'
export type { SaveSession } from './saves/session/save-session.js'
export type { Items, SaveDescription, SessionTuning } from './server/description.js'
export {
  type GameOptions,
  GameServer,
  type LoadedChunk,
  type LoadOptions,
  type LoggedIn,
} from './server/game-server.js'
export type { NodeSettings, ServerOptions } from './server/settings.js'
export { startServer } from './server/start-server.js'
