import type { AuditEntry } from '../../audit/item-audit.js'
import type { MeshAudit } from '../../audit/mesh-audit.js'
import type { MeshAuditOptions } from '../../audit/mesh-auditor.js'
import { requireKnownOptions } from '../../base/model/options.js'
import type { NodeCore } from '../node-core.js'

/** `node.audit`: whether the books of this server balance, and whether all servers hold the same. */
export class Audits {
  readonly #core: NodeCore

  /** @internal */
  constructor(core: NodeCore) {
    this.#core = core
  }

  /**
   * Yields each item's totals (deposited, withdrawn, compensated and unsettled) and whether its rights match its
   * quantity. The scan runs in slices, so the entries do not form one snapshot. `signal` ends it.
   * @throws InvalidArgumentError for unknown options
   */
  items(options: { readonly signal?: AbortSignal } = {}): AsyncIterableIterator<AuditEntry> {
    requireKnownOptions('audit.items', options, { signal: true })
    return this.#core.auditor.items(options.signal)
  }

  /**
   * Compares every server with this one, replica by replica and cell by cell, while the mesh keeps running, and asks
   * each server whether its own books balance. Deltas may be in flight, so only writes known to both sides are
   * compared. The result names the servers that could not be reached or compared in time.
   *
   * Rejects with InvalidArgumentError, OverloadedError (only one audit runs at a time), AbortedError or
   * NotRunningError.
   */
  mesh(options: MeshAuditOptions = {}): Promise<MeshAudit> {
    requireKnownOptions('audit.mesh', options, { timeoutMs: true, signal: true, onProgress: true })
    return this.#core.auditor.auditMesh(options)
  }
}
