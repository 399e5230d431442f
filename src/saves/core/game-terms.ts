/** A game that gives `startServer` a description has written none of a session's callbacks, so its errors must not name them. */

export const IF_FIELD_IS_NEW = 'If an older save lacks that field, add it in revive()'

const CALLBACK_TERMS = {
  apply: 'apply()',
  read: 'read()',
  write: 'write()',
  snapshot: 'snapshot()',
  remedyOfIgnoredItems: 'it must return the same items that the inventory holds',
  causeOfLostSave:
    'unless it was restored, write() must resolve only once the save is stored, and read() must not use a cache',
}

const DESCRIPTION_TERMS: typeof CALLBACK_TERMS = {
  ...CALLBACK_TERMS,
  apply: 'create()',
  read: 'a read',
  write: 'a write',
  snapshot: 'its state',
  remedyOfIgnoredItems: 'the items must be part of the state, and of what its toJSON() returns',
  causeOfLostSave: 'it may have been restored, or have failed over to a replica that lagged',
}

export function termsOf({
  isDescribed,
}: {
  readonly isDescribed?: boolean | undefined
}): Readonly<typeof CALLBACK_TERMS> {
  return isDescribed ? DESCRIPTION_TERMS : CALLBACK_TERMS
}
