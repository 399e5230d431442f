/**
 * The *ancestry* of an engine's save names the latest of its earlier sessions on each server, like a version vector. A server that
 * still has unconfirmed moves needs it. They are in the save if the server has merely missed that session's logout, but not if
 * the session has begun from a copy (invariant U22).
 */

import { contentHash } from '../../base/util/content-hash.js'
import { parseMark } from '../../durable/checkpoints/mark.js'

/** Every stamp carries the ancestry, so it forgets the servers before these. */
const MAX_ANCESTORS = 16
const SERVER_DIGITS = 8
const CHECKPOINT_DIGITS = 4

/** The first covered number, and then the two hashes and the number of each ancestor. */
export const ANCESTRY_TEXT = /[1-9]\d{0,14}(?:,[0-9a-f]{12}-[1-9]\d{0,14}){0,16}/

export interface NumberedSession {
  /** The text of its checkpoint. */
  readonly checkpoint: string
  readonly number: number
}

interface Ancestor {
  readonly serverHash: string
  readonly checkpointHash: string
  readonly number: number
}

export interface Ancestry {
  /** The ancestry says nothing about sessions with a lower number. */
  readonly fromNumber: number
  /** The latest comes first. */
  readonly ancestors: readonly Ancestor[]
}

/** The ancestry of the session that follows a save, which has this ancestry and was written by this session. */
export function ancestryAfter(before: Ancestry | undefined, session: NumberedSession): Ancestry {
  const latest = asAncestor(session)
  const others = before?.ancestors.filter(({ serverHash }) => serverHash !== latest.serverHash) ?? []
  const all = [latest, ...others]
  const forgotten = all[MAX_ANCESTORS]
  return {
    fromNumber: forgotten ? forgotten.number + 1 : (before?.fromNumber ?? session.number),
    ancestors: all.slice(0, MAX_ANCESTORS),
  }
}

/** Whether a save descends from an earlier session of its line, or undefined if its ancestry does not tell. */
export function descendsFrom(ancestry: Ancestry | undefined, session: NumberedSession): boolean | undefined {
  if (!ancestry) return undefined
  const { checkpointHash, number, serverHash } = asAncestor(session)
  const latest = ancestry.ancestors.find((each) => each.serverHash === serverHash)
  if (!latest) return number < ancestry.fromNumber ? undefined : false
  if (number < latest.number) return undefined
  return number === latest.number && checkpointHash === latest.checkpointHash
}

export function printAncestry({ ancestors, fromNumber }: Ancestry): string {
  const listed = ancestors.map((each) => `${each.serverHash}${each.checkpointHash}-${each.number}`)
  return [fromNumber, ...listed].join(',')
}

/** The text has to match `ANCESTRY_TEXT`. */
export function parseAncestry(text: string): Ancestry {
  const [fromNumber, ...listed] = text.split(',')
  const ancestors = listed.map((each) => {
    const [hashes, number] = each.split('-')
    return {
      serverHash: hashes!.slice(0, SERVER_DIGITS),
      checkpointHash: hashes!.slice(SERVER_DIGITS),
      number: Number(number),
    }
  })
  return { fromNumber: Number(fromNumber), ancestors }
}

function asAncestor({ checkpoint, number }: NumberedSession): Ancestor {
  return {
    serverHash: contentHash(parseMark(checkpoint)!.serverId).slice(0, SERVER_DIGITS),
    checkpointHash: contentHash(checkpoint).slice(0, CHECKPOINT_DIGITS),
    number,
  }
}
