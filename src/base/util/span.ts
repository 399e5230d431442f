const UNITS_MS: Readonly<Record<string, number>> = { d: 86_400_000, h: 3_600_000, m: 60_000, s: 1_000 }

export const SPAN_EXAMPLES = 'a span like 90s, 15m, 2h or 7d'

/** Undefined when the text is no span. */
export function spanMs(text: string): number | undefined {
  const [, count, unit] = /^(\d{1,9})([smhd])$/.exec(text) ?? []
  return unit === undefined ? undefined : Number(count) * UNITS_MS[unit]!
}

/** Formats a duration in the largest unit that fits into it at least twice. */
export function describeSpan(durationMs: number): string {
  const [unit, unitMs] = Object.entries(UNITS_MS).find(([, ms]) => durationMs >= 2 * ms) ?? ['s', 1_000]
  return `${Math.round(durationMs / unitMs)}${unit}`
}
