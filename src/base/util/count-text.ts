/** A count for people to read, with its thousands separated. */
export function countText(count: number | bigint): string {
  return count.toLocaleString('en-US')
}
