import * as v from 'valibot'

export const contentsFields = {
  /**
   * Each table of saves with the number of its rows, or a whole folder as `.` with the number of its files. The digest is
   * empty if the server cannot compute one.
   */
  saves: v.array(v.object({ name: v.string(), count: v.number(), digest: v.string() })),
  /** Each store that has an identity, by the name of that identity's table or of the store's subfolder. */
  identities: v.array(v.object({ name: v.string(), identity: v.string() })),
}

/** What one database or folder holds. */
export type SaveContents = v.InferOutput<v.ObjectSchema<typeof contentsFields, undefined>>

export function hasSaves({ saves }: SaveContents): boolean {
  return saves.some(({ count }) => count > 0)
}

/** Describes each way in which a restored place differs from what the backup has recorded. */
export function differencesOf(recorded: SaveContents, arrived: SaveContents): string[] {
  const differences: string[] = []
  for (const { count, digest, name } of recorded.saves) {
    const found = arrived.saves.find((each) => each.name === name)
    const [subject, unit] = name === '.' ? ['the folder', 'files'] : [name, 'rows']
    if (!found) differences.push(`${subject} is missing`)
    else if (found.count !== count)
      differences.push(`${subject} has ${found.count} ${unit} instead of ${count}`)
    else if (digest && found.digest && found.digest !== digest)
      differences.push(`the ${unit} of ${subject} have another content`)
  }
  for (const { identity, name } of recorded.identities)
    if (!arrived.identities.some((each) => each.name === name && each.identity === identity))
      differences.push(`the identity in ${name} is missing or has changed`)
  return differences
}
