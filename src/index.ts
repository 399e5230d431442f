/**
 * Shared item storage for a network of game servers. Each server embeds a node, and the nodes replicate every storage
 * among themselves. A game begins with `startServer()` of `silo-mesh/server`.
 * This module has the parts of such a server, for a game that assembles its own (docs/guide/embedding.md):
 *
 * ```ts
 * import { folderSaves, MeshNode, PLAYER_OPTIONS, plainInventory } from 'silo-mesh'
 *
 * await using node = await MeshNode.start({
 *   clusterId: 'skyblock',
 *   serverId: 'lobby-1',
 *   secretFile: './mesh.key',
 *   dataDir: './data',
 *   found: true, // on exactly one server; the others name it in `peers`
 * })
 *
 * const items = { diamond: 64 } // A new player keeps these, and a save replaces them.
 * await using session = await node.saves.open(
 *   { player: id },
 *   { ...folderSaves('./players').of(id), ...PLAYER_OPTIONS, ...plainInventory(items) },
 * )
 * const vault = session.storage('vault')
 * vault.insert('diamond', 64)
 * const { amount } = await vault.take('diamond', 30)
 * ```
 * @module silo-mesh
 */

// What a plugin needs: a node, sessions, their stores and inventories, and machines

export type { Container } from './items/containers/container.js'
export type { Containers } from './node/api/containers.js'
export type { MeshNodeOptions } from './node/config/config.js'
export type { StopReport } from './node/lifecycle/shut-down.js'
export { MeshNode } from './node/mesh-node.js'
export {
  customSaves,
  type SaveDriver,
  type SaveKey,
  type SaveRecord,
  type SaveSwap,
} from './save-stores/custom-saves.js'
export { folderSaves } from './save-stores/folder-saves.js'
export { mariadbSaves } from './save-stores/mariadb-saves.js'
export { memorySaves } from './save-stores/memory-saves.js'
export { postgresSaves } from './save-stores/postgres-saves.js'
export type { ManagedSaveStores, SaveStores } from './save-stores/save-stores.js'
export { plainInventory } from './saves/inventory/plain-inventory.js'
export type { SessionStorage } from './saves/inventory/session-storage.js'
export { type SlotMapping, slotContainer } from './saves/inventory/slot-container.js'
export type { TradeStep } from './saves/inventory/trade.js'
export { PLAYER_OPTIONS, type SessionOptions } from './saves/save-options.js'
export type { Saves } from './saves/saves.js'
export type { SaveSession } from './saves/session/save-session.js'

// Starting a node

export type { ReplicaId, ServerIdentity } from './base/model/identity.js'
export type { Logger } from './base/model/logger.js'
export type {
  Durability,
  LedgerConfigOptions,
  ListenAddress,
  RaftConfigOptions,
  SwarmConfigOptions,
} from './node/config/config.js'
export type { ServerKind } from './node/config/kinds.js'
export { optionsFromVariables } from './node/config/options-from-variables.js'
export type { FileText, TextSource, VariableText } from './node/config/text-source.js'
export type { NodeEvents } from './node/node-events.js'

// Storages: deposits, reads, batches and consistency levels

export { ConsistencyLevel, type ReadLevel } from './base/model/consistency.js'
export type { NewStorageCapacity, StorageCapacity } from './consensus/registry/capacity.js'
export type { ReadOptions } from './items/levels/fresh-reads.js'
export type { ReachOptions } from './items/levels/levels.js'
export type { CheckOperationOptions } from './items/retries/check-operation.js'
export type { DuplicateAttempt, DuplicateOperation } from './items/retries/duplicate-operation.js'
export type { Amount } from './items/storage/amounts.js'
export type { BatchOptions, BatchWrite } from './items/storage/batch.js'
export type { CapacityExcess } from './items/storage/capacity-alarm.js'
export type { DrainedItem, DrainOptions, DrainResult } from './items/storage/drain.js'
export type { ItemFilter } from './items/storage/item-filter.js'
export type { ItemPage, ItemQuery, ListedItem } from './items/storage/item-listing.js'
export type { ItemTransaction, Savepoint, StepOptions } from './items/storage/item-transaction.js'
export type { ChangeOptions } from './items/storage/item-view.js'
export type { ByOption } from './items/storage/ledger-recorder.js'
export type { WatchOptions } from './items/storage/page-watch.js'
export type { PreloadOptions } from './items/storage/preload-options.js'
export type { Receipt } from './items/storage/receipt.js'
export type { StorageTotals } from './items/storage/room.js'
export type { Storage } from './items/storage/storage.js'
export type { ItemQuantity, QuantityChange } from './items/storage/storage-host.js'
export type { Duplicates } from './node/api/duplicates.js'
export type { CounterShareJson, CrdtCounterJson } from './state/counter/counter-json.js'
export { CrdtCounter } from './state/counter/crdt-counter.js'
export type { Quantity } from './state/model/rights.js'

// Withdrawals and their conflicts

export {
  type ConflictContext,
  type ConflictResolver,
  earlierTimeResolver,
  lowerIdResolver,
  manualResolver,
  serverPriorityResolver,
} from './items/withdrawals/core/resolver.js'
export type {
  BorrowOptions,
  MachineOption,
  ModeOption,
  OperationOptions,
  TakeOptions,
  TryWithdrawOptions,
  WithdrawNowOptions,
  WithdrawOptions,
} from './items/withdrawals/withdraw-options.js'
export type { Withdrawal, WithdrawalCase } from './items/withdrawals/withdrawal.js'
export type { Settled } from './items/withdrawals/withdrawal-driver.js'
export type { WithdrawalGroup } from './node/api/withdrawals.js'
export type {
  ProvisionalOutcome,
  ProvisionalState,
  ProvisionalWithdrawal,
  WithdrawalCaller,
} from './state/partition/provisional.js'

// Item keys and amounts

export { formatDecimal, parseDecimal } from './base/model/decimal.js'
export { gameText } from './base/model/items/game-text.js'
export {
  type ItemTypes,
  type ItemTypesByName,
  itemFromJson,
  itemFromPaper,
} from './base/model/items/item-from-json.js'
export { itemFromNbt, type NbtTag } from './base/model/items/item-from-nbt.js'
export { canonicalItemKey, type ItemKey, PreparedItem, parseItemKey } from './base/model/items/item-key.js'
export { itemToJson, type JsonStack } from './base/model/items/item-to-json.js'
export { itemToNbt, type NbtStack } from './base/model/items/item-to-nbt.js'
export {
  type ItemCompound,
  ItemNumber,
  type ItemNumberType,
  type ItemValue,
} from './base/model/items/item-value.js'
export { MINECRAFT_TYPES } from './base/model/items/minecraft-types.js'
export type { ItemNotation, StackOptions } from './base/model/items/saved-stack.js'
export type { ItemRename, RenameOptions } from './consensus/registry/renames.js'
export type { Renames } from './node/api/renames.js'

// Errors

export type { TakenItems } from './base/model/errors.js'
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
  type JoinRefusal,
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
  type RefusalReason,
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
  type TogetherRefusal,
  TogetherRefusedError,
  TradeRefusedError,
  TrustChangeRefusedError,
  UnknownBackendError,
  WorldNotHostedError,
} from './base/model/errors.js'
export type { ItemHolder, LockedItems, Shortfall } from './base/model/shortfall.js'
export type { ServerStanding } from './base/model/standing.js'

// Events and shared values

export {
  type ClockOrder,
  compareClocks,
  type SyncEvent,
  SyncEventType,
  type VectorClock,
} from './base/model/event.js'
export type {
  EventFilter,
  EventStreamOptions,
  SyncListener,
  SyncSubscriber,
} from './base/model/subscriber.js'
export { SeenEvents } from './items/events/seen-events.js'
export { readStorageEvent, type StorageEventContent } from './items/events/storage-event.js'
export type { Publication } from './items/shared/publications.js'
export type { Events } from './node/api/events.js'
export type { StateGroup, StateOptions } from './node/api/state.js'

// Worlds, anchors, transfers and locks

export type { Lock, LockOptions } from './base/model/lock.js'
export { type Position, WorldPosition } from './base/model/world-position.js'
export type { StrongOptions } from './consensus/group/strong-keys.js'
export { type Anchor, type AnchorContent, decodeAnchor } from './consensus/registry/anchor.js'
export type { NearestOptions, WorldBox } from './consensus/registry/anchor-search.js'
export type {
  AnchorChanges,
  AnchorDeletionOptions,
  AnchorFilter,
  Anchors,
  NewAnchor,
  VersionOptions,
} from './consensus/registry/anchors.js'
export type { StrongReadOptions } from './consensus/registry/attempts.js'
export type { ContainerTransfer, ContainerTransferContent } from './consensus/registry/container-transfer.js'
export type {
  ContainerPlace,
  ContainerTransferChanges,
  ContainerTransferFilter,
  ContainerTransfers,
  NewContainerTransfer,
} from './consensus/registry/container-transfers.js'
export type { Entity } from './consensus/registry/entity.js'
export type { EntityChange } from './consensus/registry/feed.js'
export type { ItemPattern } from './consensus/registry/item-patterns.js'
export type { Metadata } from './consensus/registry/metadata.js'
export type { Page, PageOptions } from './consensus/registry/pages.js'
export type {
  NewStorageDefinition,
  StorageChanges,
  StorageDefinition,
  StorageDefinitions,
} from './consensus/registry/storages.js'
export { decodeTransfer, type Transfer, type TransferContent } from './consensus/registry/transfer.js'
export type { OwnedTransfer } from './consensus/registry/transfer-ownership.js'
export type {
  NewTransfer,
  TransferChanges,
  TransferFilter,
  Transfers,
} from './consensus/registry/transfers.js'
export type { AttachedContainer, ContainerProgress } from './items/containers/attached-container.js'
export type { ContainerStack } from './items/containers/container.js'
export type { PauseReason, TransferProgress } from './items/transfers/transfer-runner.js'
export type { AttachOptions, SessionAttachOptions } from './node/api/containers.js'
export type { LockGroup } from './node/api/locks.js'
export type { TransferGroup, TransferStatus } from './node/api/transfers.js'
export type { AddWorldOptions, DropWorldOptions, Worlds } from './node/api/worlds.js'

// Game saves: checkpoints and persistence

export type { CheckpointScope } from './durable/checkpoints/scope.js'
export type { RegistryChange, RegistryDelegate } from './game-files/registries/registry-delegate.js'
export type { ExistingTable, KeptRow, RegistryOptions } from './game-files/registries/registry-options.js'
export {
  SyncAwareAnchorRegistry,
  SyncAwareContainerTransferRegistry,
  type SyncAwareRegistry,
  SyncAwareStorageRegistry,
  SyncAwareTransferRegistry,
} from './game-files/registries/sync-aware-registry.js'
export type {
  MergedState,
  PersistenceProvider,
  SavedState,
  StateCodec,
  StateConflict,
  StateConflictContext,
  StateResolver,
  StateVersion,
} from './game-files/saved-state.js'
export { type StateFileOptions, stateFile } from './game-files/state-file.js'
export {
  type StateSaveOptions,
  SyncAwarePersistence,
  type SyncAwarePersistenceOptions,
} from './game-files/sync-aware-persistence.js'
export type {
  Checkpoint,
  CheckpointOptions,
  Checkpoints,
  LoadedSave,
  ReconcileOptions,
} from './items/checkpoints/checkpoints.js'
export type { ReconcileChoice, ReconcileDecision } from './items/checkpoints/decisions.js'
export type {
  CheckpointChange,
  CheckpointOperation,
  ReconciledOperation,
  ReconcileOutcome,
  Reconciliation,
  RemainingItems,
} from './items/checkpoints/reconciliation.js'
export type { ScopeOption } from './items/checkpoints/scoped-writes.js'
export type { SaveStoresOptions } from './save-stores/creation.js'
export type { KeepEarlierOptions } from './save-stores/earlier/retention.js'
export type { MariadbSavesPool } from './save-stores/mariadb-pool.js'
export type { PostgresSavesPool } from './save-stores/postgres-pool.js'
export { saveFile } from './save-stores/save-file.js'
export type {
  AnyStateStore,
  ArchivingSaveStores,
  SaveStoreOptions,
  SwappingStore,
} from './save-stores/save-stores.js'
export type {
  InventoryChange,
  SaveCorrection,
  SaveReconciliation,
  UncorrectedMove,
} from './saves/core/save-correction.js'
export type { SaveDebt, SaveEnvelope } from './saves/core/save-envelope.js'
export type {
  ItemCounts,
  ItemMap,
  PlainInventory,
  PlainInventoryOptions,
} from './saves/inventory/plain-inventory.js'
export type { SessionStorageOptions, WaitOptions } from './saves/inventory/session-storage.js'
export type {
  FormerStore,
  NewSave,
  RequestedCopy,
  SaveApplyContext,
  SaveCallContext,
  SaveFailure,
  SaveMoment,
  SaveStore,
  SaveWriteContext,
  StoredSave,
} from './saves/save-options.js'
export type { UnreconciledSave } from './saves/saves.js'
export type { EarlierSave, IdentifiedSave, RawSave, SaveArchive } from './saves/writing/save-archive.js'

// The backend-independent SyncProvider

export type { EventDraft, LevelOptions, SetStateOptions, SyncProvider } from './base/model/sync-provider.js'
export {
  type BackendSyncConfig,
  DatabaseSyncProvider,
  InMemorySyncProvider,
  RedisSyncProvider,
} from './node/provider/backend-providers.js'
export { createSyncProvider } from './node/provider/create-sync-provider.js'
export type { MeshSyncProvider } from './node/provider/mesh-sync-provider.js'
export { SyncBackendType, type SyncConfig, type SyncNodeOptions } from './node/provider/sync-config.js'

// Operating a mesh: status, members, invites, audits and the ledger

export type { AuditOutcome, ComparisonOutcome } from './audit/core/report.js'
export type { AuditEntry } from './audit/item-audit.js'
export type {
  Forgery,
  MeshAudit,
  OtherGroupMember,
  OverdrawnBy,
  OverdrawnEntry,
  ReplicaPlace,
  ServerAudit,
  ServerBooks,
  StateDifference,
} from './audit/mesh-audit.js'
export type { AuditProgress, MeshAuditOptions } from './audit/mesh-auditor.js'
export type { EndedGroup } from './consensus/group/ended-groups.js'
export type { LedgerCopiesStatus } from './durable/ledger/copy-store.js'
export type { LedgerEntry, LedgerGap, LedgerGroup, LedgerLine, LedgerSum } from './durable/ledger/entry.js'
export type { LedgerOptions } from './durable/ledger/query.js'
export type { LedgerPeriod } from './history/core/server-history.js'
export type { LedgerShortfall, LedgerSource } from './history/core/shortfalls.js'
export type { MeshLedger, MeshLedgerEntry, MeshLedgerSums } from './history/mesh-ledger.js'
export type { NodeHandOverOptions } from './items/keepers/keepers.js'
export type { HandOverProgress, HandOverResult } from './items/withdrawals/hand-over.js'
export type { ServerStatus } from './mesh/gossip/core/membership.js'
export type { ForgeryState } from './mesh/gossip/core/signed-sum.js'
export type { RelayStatus, StoredKeysStatus, StoreStatus } from './mesh/link/link-manager-options.js'
export type { RetirementStatus } from './mesh/membership/retirements.js'
export type { HubWish } from './mesh/overlay/core/ranking.js'
export type { ServerRole } from './mesh/trust/core/entries.js'
export type { InviteState } from './mesh/trust/core/rules.js'
export type { Audits } from './node/api/audits.js'
export type { CreatedInvite, Invite, InviteOptions, Invites } from './node/api/invites.js'
export type { Keys, KeyView } from './node/api/keys.js'
export type { LedgerSearchOptions, LedgerSumOptions, LedgerView } from './node/api/ledger-view.js'
export type { Members } from './node/api/members.js'
export type { RaftGroup } from './node/api/raft.js'
export { type RedeemedOptions, type RedeemOptions, redeemInvite } from './node/api/redeem-invite.js'
export type { HomeView, MoveHomeOptions, StrongHome } from './node/api/strong-home.js'
export type { MemberStatus } from './node/status/member-status.js'
export type { Fullness } from './node/status/nearly-full.js'
export type { NodeStatus, PartitionStatus, RaftPeerView, RaftView } from './node/status/status.js'
export type { BackupHold } from './saves/hold/server-hold.js'

// The support desk: players, rankings and restores

export type { NetDeal } from './desk/deals-since.js'
export type { HolderOptions, HolderRanking, RankedHolder } from './desk/holders.js'
export type { LentChunks, LentSaves, SavedStack } from './desk/lent-saves.js'
export type { PlayerMove } from './desk/move-items.js'
export type { RestoreResult } from './desk/restore.js'
export type { NetMove, RestorePlan, WithheldChange } from './desk/restore-plan.js'
export type { ItemAmount } from './desk/save-reader.js'
export type { PlayerMoveOptions, Players, RestoreOptions, RestorePlanOptions } from './node/api/players.js'

// Backends, and the ports for writing your own

export { MemoryBackend } from './backends/memory/memory-backend.js'
export type {
  Backend,
  BackendConnectOptions,
  BackendSession,
  CellPiece,
  CellPosition,
  CellQuery,
  CellStore,
  CommandLog,
  CrashLoss,
  LogAppend,
  LogPage,
  LogQuery,
  MessageStore,
  ServerMessage,
} from './base/ports/backend.js'
export type { BackendSettings } from './node/config/backend-settings.js'
export type { BackendTypeName } from './node/config/backend-types.js'

// Replacing the environment: clock, disk, network and probe

export type {
  AppendFile,
  Channel,
  ChannelHandler,
  Clock,
  Compressor,
  DialOptions,
  DirectoryPlace,
  Disk,
  DiskLock,
  DiskSpace,
  Environment,
  KeyPair,
  Listener,
  ListenOptions,
  MachineMemory,
  Network,
  RandomSource,
  ReadFile,
  Scheduler,
  Signer,
  Swarm,
  SwarmOptions,
  Timer,
} from './base/ports/environment.js'
export type { Probe, ProbeEventName, ProbeEvents } from './base/ports/probe.js'
