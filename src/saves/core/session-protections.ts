/** The protections that the sessions of players have. One is undefined if it is unknown, or does not apply. */
export type SessionProtections = Partial<ReturnType<typeof protectionsOfOptions>> & {
  readonly earlierSaves?: boolean | undefined
}

/** The fields of `SessionOptions` that turn a protection on. */
interface ProtectingOptions {
  readonly autosaveMs?: number | undefined
  readonly identityComponent?: string | undefined
  readonly maxUnsavedMs?: number | undefined
  readonly onlyMeshStore?: boolean | undefined
  readonly takeOverAfterMs?: number | undefined
  readonly takeOverSilentAfterMs?: number | undefined
}

export function protectionsOfOptions(options: ProtectingOptions) {
  const takeOver = options.takeOverAfterMs !== undefined
  return {
    takeOver,
    waitForSilent: takeOver ? options.takeOverSilentAfterMs !== undefined : undefined,
    autosave: options.autosaveMs !== undefined,
    unsavedLimit: takeOver || options.maxUnsavedMs !== undefined,
    onlyMeshStore: options.onlyMeshStore === true,
    identityComponent: options.identityComponent !== undefined,
  }
}
