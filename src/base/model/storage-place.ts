/** Identifies a storage within the whole mesh. */
export interface StoragePlace {
  /** Id of the storage. */
  readonly storage: string
  /** The id of the storage's world, or undefined if all servers share it. */
  readonly world: string | undefined
}

/** Returns a unique string for a storage. The separator is safe because ids cannot contain line breaks. */
export function placeText({ storage, world }: StoragePlace): string {
  return world === undefined ? storage : `${world}\n${storage}`
}
