/**
 * All that a game needs: `startServer`, the stores of saves, and the functions for items. `startServer` assembles a node, its
 * sessions and the operator's socket, which the other entry points also offer one by one.
 * @module silo-mesh/server
 */

export { formatDecimal, parseDecimal } from './base/model/decimal.js'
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
export { gameText } from './base/model/items/game-text.js'
export { itemFromJson, itemFromPaper } from './base/model/items/item-from-json.js'
export { itemFromNbt } from './base/model/items/item-from-nbt.js'
export {
  canonicalItemKey,
  type ItemKey,
  type PreparedItem,
  parseItemKey,
} from './base/model/items/item-key.js'
export { itemToJson } from './base/model/items/item-to-json.js'
export { itemToNbt } from './base/model/items/item-to-nbt.js'
export { ItemNumber } from './base/model/items/item-value.js'
export { MINECRAFT_TYPES } from './base/model/items/minecraft-types.js'
export { WorldPosition } from './base/model/world-position.js'
export type { Anchor } from './consensus/registry/anchor.js'
export type { AttachedContainer } from './items/containers/attached-container.js'
export type { Container, ContainerStack } from './items/containers/container.js'
export { redeemInvite } from './node/api/redeem-invite.js'
export type { ServerKind } from './node/config/kinds.js'
export type { MeshNode } from './node/mesh-node.js'
export { customSaves, type SaveDriver, type SaveSwap } from './save-stores/custom-saves.js'
export { folderSaves } from './save-stores/folder-saves.js'
export { mariadbSaves } from './save-stores/mariadb-saves.js'
export { memorySaves } from './save-stores/memory-saves.js'
export { postgresSaves } from './save-stores/postgres-saves.js'
export { saveFile } from './save-stores/save-file.js'
export type { SaveStores } from './save-stores/save-stores.js'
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
