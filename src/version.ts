/** The version of this package; a test holds it against package.json. */
export const VERSION = '0.10.0'

/** Compares versions such as 0.2.0 by their numbers. The first test spares the usual case a collator, which is slow to make. */
export function isBefore(version: string, than: string): boolean {
  return version !== than && version.localeCompare(than, 'en', { numeric: true }) < 0
}
