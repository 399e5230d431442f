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
   * Per item: what was deposited, withdrawn and compensated, what is unsettled, and whether rights and quantity agree.
   * Each item is as it is at its own moment. The scan works in slices, and ends with `signal`.
   * @throws InvalidArgumentError for unknown options
   */
  items(options: { readonly signal?: AbortSignal } = {}): AsyncIterableIterator<AuditEntry> {
    requireKnownOptions('audit.items', options, { signal: true })
    return this.#core.auditor.items(options.signal)
  }

  /**
   * Compares all servers of the mesh with this one, replica by replica and cell by cell, while they work. Asks each
   * server whether its own books balance. Compares only what both servers know, since deltas may be under way. Names the
   * servers that it could not reach or compare in time.
   *
   * Rejects with InvalidArgumentError, OverloadedError (one audit at a time), AbortedError, NotRunningError.
   */
  mesh(options: MeshAuditOptions = {}): Promise<MeshAudit> {
    requireKnownOptions('audit.mesh', options, { timeoutMs: true, signal: true, onProgress: true })
    return this.#core.auditor.auditMesh(options)
  }
}
