/** Names in NATS: of the streams of one mesh, and of the subjects in them. */
export class NatsSubjects {
  /** Keeps the cells. */
  readonly cellStream: string
  /** Keeps the strong keys. */
  readonly keyStream: string
  /** Each message there holds a few commands. */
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

  /** What the stream of cells listens to. */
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

  /** Wakes those who read a partition, or the strong keys. */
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
