/** Compares versions such as '2.9.10' by their numbers. */
export function isOlderVersion(version: string, than: string): boolean {
  const numbersOf = (text: string) => text.split('.').map((part) => Number.parseInt(part, 10))
  const own = numbersOf(version)
  const differences = numbersOf(than).map((number, place) => (own[place] ?? 0) - number)
  return (differences.find((difference) => difference !== 0) ?? 0) < 0
}
