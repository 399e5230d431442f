/** A wall time as people and logs write it: 2026-11-23T18:05:09.120Z. */
export function isoTime(wallMs: number): string {
  return new Date(wallMs).toISOString()
}

/** Wall time in ms of an ISO 8601 date, or date and time; without a zone it is UTC. Undefined for anything else. */
export function isoDateMs(text: string): number | undefined {
  const found = /^\d{4}-\d{2}-\d{2}(T\d{2}:\d{2}(:\d{2}(\.\d{1,3})?)?(Z|[+-]\d{2}:\d{2})?)?$/.exec(text)
  if (!found) return undefined
  // The parser would turn the 31st of February into a day in March.
  const day = text.slice(0, 'YYYY-MM-DD'.length)
  if (!new Date(day).toJSON()?.startsWith(day)) return undefined
  const zone = found[1] !== undefined && found[4] === undefined ? 'Z' : ''
  const timeMs = Date.parse(text + zone)
  return Number.isNaN(timeMs) ? undefined : timeMs
}

/** How far the clocks of this machine's zone are ahead of UTC at that time, like -05:00. */
export function zoneOffset(wallMs: number): string {
  const minutes = -new Date(wallMs).getTimezoneOffset() || 0
  return (minutes < 0 ? '-' : '+') + isoTime(Math.abs(minutes) * 60_000).slice(11, 16)
}
