import { spanMs } from '../base/util/span.js'
import { isoDateMs, isoTime, zoneOffset } from '../base/util/time-text.js'

const DAY_MS = 86_400_000
const DATE = /^\d{4}-\d{2}-\d{2}$/
const TIME =
  /^(?:(\d{4}-\d{2}-\d{2})[T ])?(\d{1,2})(:\d{2}(?::\d{2}(?:\.\d{1,3})?)?) ?(Z|UTC|[+-]\d{2}:\d{2})?$/

/** A time as somebody has typed it. */
export interface Moment {
  readonly text: string
  readonly form: 'span' | 'date' | 'time-of-day'
  /** The wall time that it means. A text that names no zone is read at `offset`, and by default in UTC. */
  at(nowMs: number, offset?: string): number
}

/** Reads a span before now, a date, a date with a time, or a time of day, which means its latest occurrence. */
export function parseMoment(text: string): Moment | undefined {
  const agoMs = spanMs(text)
  if (agoMs !== undefined) return { text, form: 'span', at: (nowMs) => nowMs - agoMs }
  const [, day, hour, rest, zone] = TIME.exec(DATE.test(text) ? `${text}T00:00` : text) ?? []
  if (hour === undefined) return undefined
  const readAt = (offset: string) =>
    isoDateMs(`${day ?? '1970-01-01'}T${hour.padStart(2, '0')}${rest}${zone?.replace('UTC', 'Z') ?? offset}`)
  if (readAt('Z') === undefined) return undefined
  return {
    text,
    form: day ? 'date' : 'time-of-day',
    at(nowMs, offset = 'Z') {
      const timeMs = readAt(offset)!
      return day ? timeMs : timeMs + Math.floor((nowMs - timeMs) / DAY_MS) * DAY_MS
    },
  }
}

/** In "from 2026-12-25 14:00 until 15:00", the end is the next 15:00, and not the latest one. */
export function endOfRange(since: Moment | undefined, until: Moment): Moment {
  if (!since || since.form === 'span' || until.form !== 'time-of-day') return until
  return { ...until, at: (nowMs, offset) => until.at(since.at(nowMs, offset) + DAY_MS, offset) }
}

/** Gives both readings of a time that would be another one by this machine's clock. */
export function describeReadings({ at, text }: Moment, nowMs: number): string | undefined {
  const utcMs = at(nowMs)
  // The clocks may change between the two readings, so the offset is looked up again at the local one.
  const offset = zoneOffset(at(nowMs, zoneOffset(utcMs)))
  const localMs = at(nowMs, offset)
  if (localMs === utcMs) return undefined
  const withZone = `${text.trim().replace(' ', 'T')}${DATE.test(text) ? 'T00:00' : ''}${offset}`
  return `${text} is read as UTC: ${isoTime(utcMs)}. In this machine's zone it would be ${isoTime(localMs)}; for that, write ${withZone}`
}
