import {
  type Generated,
  type KyselyPlugin,
  OperationNodeTransformer,
  type PluginTransformQueryArgs,
  type PluginTransformResultArgs,
  type QueryResult,
  type RootOperationNode,
  type TableNode,
  type UnknownRow,
} from 'kysely'

/** A number up to 2^53. Some drivers give large columns as text. */
type Count = number

/** What is in the database. Names of clusters, partitions, replicas and servers are text; bytes are those of the contract. */
export interface SqlTables {
  /** One row: which version of these tables there is. */
  version: { readonly program: string; readonly version: number }
  /** How far the store has come with each replica: the end of its last piece, and how many there are. */
  positions: { cluster: string; area: string; replica: string; ends: Count; pieces: number }
  /** `area` is a partition. */
  pieces: {
    cluster: string
    area: string
    replica: string
    ends: Count
    begins: Count
    size: number
    bytes: Uint8Array
  }
  /** First and last index of the log of strong keys. A cluster without strong keys has no row. */
  logs: { cluster: string; begins: Count; ends: Count }
  commands: { cluster: string; number: Count; size: number; bytes: Uint8Array }
  /** Messages that wait for a server, with the time of the database in milliseconds. */
  messages: {
    id: Generated<Count>
    cluster: string
    receiver: string
    sent_ms: Count
    size: number
    bytes: Uint8Array
  }
}

export const TABLE_NAMES = ['version', 'positions', 'pieces', 'logs', 'commands', 'messages'] as const

/** Puts a prefix before the names of our tables. So they can share a database with others. */
export class TablePrefix implements KyselyPlugin {
  private readonly transformer: OperationNodeTransformer

  constructor(prefix: string) {
    this.transformer = new TableRenamer(prefix)
  }

  transformQuery({ node, queryId }: PluginTransformQueryArgs): RootOperationNode {
    return this.transformer.transformNode(node, queryId)
  }

  async transformResult({ result }: PluginTransformResultArgs): Promise<QueryResult<UnknownRow>> {
    return result
  }
}

class TableRenamer extends OperationNodeTransformer {
  constructor(private readonly prefix: string) {
    super()
  }

  protected override transformTable(node: TableNode): TableNode {
    const { name } = node.table.identifier
    if (!TABLE_NAMES.some((known) => known === name)) return node
    const identifier = { ...node.table.identifier, name: `${this.prefix}_${name}` }
    return { ...node, table: { ...node.table, identifier } }
  }
}
