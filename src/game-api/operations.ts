import type { Operation } from './operation.js'
import { containerOperations } from './operations/containers.js'
import { ledgerOperations } from './operations/ledger.js'
import { providerOperations } from './operations/provider.js'
import { registryOperations } from './operations/registries.js'
import { saveOperations } from './operations/saves.js'
import { storageOperations } from './operations/storage.js'
import { structureOperations } from './operations/structure.js'

/** Every operation of the game API, by the name that a request gives as `op`. Names and fields are only ever added. */
export const OPERATIONS: ReadonlyMap<string, Operation> = new Map(
  Object.entries({
    ...storageOperations,
    ...saveOperations,
    ...providerOperations,
    ...structureOperations,
    ...registryOperations,
    ...containerOperations,
    ...ledgerOperations,
  }),
)
