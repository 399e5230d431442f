/** Divides a total by max-min fairness: nobody gets more than it wants, and the others get equal amounts. */
export function fairShares(wants: readonly number[], total: number): number[] {
  const modestFirst = [...wants.keys()].sort((one, other) => wants[one]! - wants[other]!)
  const shares = wants.map(() => 0)
  let left = total
  for (const [served, index] of modestFirst.entries()) {
    shares[index] = Math.min(wants[index]!, left / (wants.length - served))
    left -= shares[index]
  }
  return shares
}
