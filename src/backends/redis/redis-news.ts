import type { CellPiece } from '../../base/ports/backend.js'

/** A larger piece is not published with the notification, and servers read it instead. */
export const MAX_PUBLISHED_BYTES = 16 * 1024
const END = 0x0a

/** What comes before the bytes of a piece: who has written it, and where it belongs. Names have no line breaks. */
export function newsOf(serverId: string, { partition, replica, from, to }: CellPiece): string {
  return `${[serverId, encodeURIComponent(partition), replica, from, to].join('\n')}\n`
}

/** A message without a piece is the name of a server alone. */
export function readNews(message: Buffer): { readonly from: string; readonly piece?: CellPiece } {
  const fields: string[] = []
  let start = 0
  for (let end = message.indexOf(END); end >= 0 && fields.length < 5; end = message.indexOf(END, start)) {
    fields.push(message.toString('utf8', start, end))
    start = end + 1
  }
  const [server, partition, replica, from, to] = fields
  if (server === undefined || to === undefined) return { from: message.toString('utf8') }
  const bytes = message.subarray(start)
  const piece = {
    partition: decodeURIComponent(partition!),
    replica: replica!,
    from: Number(from),
    to: Number(to),
    bytes,
  }
  return { from: server, piece }
}
