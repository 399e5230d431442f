/**
 * Returns the engine's one copy of a text, which it keeps for property names. A decoded name is otherwise a slice that
 * keeps its whole message alive, and that a `Map` compares character by character. It is meant for long-lived names.
 */
export function intern(text: string): string {
  const holder: Record<string, true> = Object.create(null)
  holder[text] = true
  return Object.keys(holder)[0]!
}
