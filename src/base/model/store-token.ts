/**
 * A copy of a store has the identity of its original, but lacks what is written afterwards. A *token* is such a write. A *probe* is
 * removed after its check, and begins with its time, so that those which a crash has left can be swept. A *seal* stays.
 */

export const TOKEN = /^(\d{15}|seal)[0-9a-f]{24}$/
const TIME_DIGITS = 15
const RANDOM_BYTES = 12
/** No check takes this long. */
const PROBE_LIFE_MS = 24 * 3_600_000

/** A token that a server has written into its store. */
export interface LiveWrite {
  readonly identity: string
  readonly token: string
  readonly server: string
}

interface RandomBytes {
  bytes(count: number): Uint8Array
}

export function isToken(text: string): boolean {
  return TOKEN.test(text)
}

export function isSeal(token: string): boolean {
  return token.startsWith('seal')
}

export function newProbe(wallMs: number, random: RandomBytes): string {
  return timeText(wallMs) + randomText(random)
}

export function newSeal(random: RandomBytes): string {
  return `seal${randomText(random)}`
}

/** The tokens that sort before this text had expired when the probe was made. No seal does. */
export function expiredBefore(probe: string): string {
  return timeText(Number(probe.slice(0, TIME_DIGITS)) - PROBE_LIFE_MS)
}

const timeText = (wallMs: number) => String(Math.max(0, Math.floor(wallMs))).padStart(TIME_DIGITS, '0')
const randomText = (random: RandomBytes) => Buffer.from(random.bytes(RANDOM_BYTES)).toString('hex')
