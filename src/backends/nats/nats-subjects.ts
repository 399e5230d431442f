/** Names in NATS: of the streams of one mesh, and of the subjects in them. */
export class NatsSubjects {
  /** The name of the stream that stores the cells. */
  readonly cellStream: string
  /** The name of the stream that stores the strong keys. */
  readonly keyStream: string
  /** The subject of the log of strong keys. Each message holds a batch of commands. */
  readonly commands: string
  /** Where the log of strong keys begins. */
  readonly firstCommand: string
  private readonly root: string

  constructor(prefix: string, clusterId: string) {
    const cluster = wordOf(clusterId)
    this.root = `${prefix}.${cluster}`
    this.cellStream = `${prefix}-${cluster}-cells`
    this.keyStream = `${prefix}-${cluster}-keys`
    this.commands = `${this.root}.keys`
    this.firstCommand = `${this.root}.cells.first`
  }

  /** The wildcard subject that the cell stream captures. */
  get allCells(): string {
    return `${this.root}.cells.>`
  }

  /** The subject of a replica's table of pieces, or a wildcard for all replicas. */
  table(partition: string, replica?: string): string {
    return `${this.root}.cells.table.${wordOf(partition)}.${replica === undefined ? '*' : wordOf(replica)}`
  }

  /** The subject of one uniquely named part of a piece, or a wildcard for all parts of the replica. */
  part(partition: string, replica: string, name = '*'): string {
    return `${this.root}.cells.part.${wordOf(partition)}.${wordOf(replica)}.${name}`
  }

  /** The subject that notifies the readers of a partition, or of the strong keys, of a change. */
  news(partition?: string): string {
    return partition === undefined ? `${this.root}.news` : `${this.root}.news.${wordOf(partition)}`
  }

  /** Messages to a server. */
  mailbox(server: string): string {
    return `${this.root}.to.${wordOf(server)}`
  }
}

/** One word of a subject: without dots, spaces and wildcards, and never empty. */
function wordOf(text: string): string {
  return `_${encodeURIComponent(text).replaceAll('.', '%2E').replaceAll('*', '%2A')}`
}

/** Decodes the last token of a subject. */
export function lastWordOf(subject: string): string {
  return decodeURIComponent(subject.slice(subject.lastIndexOf('.') + 2))
}
