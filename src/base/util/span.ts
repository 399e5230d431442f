const UNITS_MS: Readonly<Record<string, number>> = { d: 86_400_000, h: 3_600_000, m: 60_000, s: 1_000 }
const TYPED_UNITS_MS: Readonly<Record<string, number>> = { w: 7 * 86_400_000, ...UNITS_MS }

export const SPAN_EXAMPLES = 'a span like 90s, 15m, 1h30m, 7d or 1w'

/** Undefined when the text is no span. */
export function spanMs(text: string): number | undefined {
  if (!/^(?:\d{1,9}[smhdw] ?){1,5}$/.test(text)) return undefined
  const terms = [...text.matchAll(/(\d+)([smhdw])/g)]
  return terms.reduce((sum, [, count, unit]) => sum + Number(count) * TYPED_UNITS_MS[unit!]!, 0)
}

/** Formats a duration in the largest unit that fits into it at least twice. */
export function describeSpan(durationMs: number): string {
  const [unit, unitMs] = Object.entries(UNITS_MS).find(([, ms]) => durationMs >= 2 * ms) ?? ['s', 1_000]
  return `${Math.round(durationMs / unitMs)}${unit}`
}
