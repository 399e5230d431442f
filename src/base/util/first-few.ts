/** Lists at most `limit` names and counts the rest, as in "a, b and 3 more", so that a message stays short. */
export function firstFew(names: readonly string[], limit = 10): string {
  const more = names.length > limit ? ` and ${names.length - limit} more` : ''
  return names.slice(0, limit).join(', ') + more
}
