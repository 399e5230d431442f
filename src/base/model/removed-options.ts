const ALWAYS_ON = 'its protection is always on'

/** Why each option that a program, a variable or a stored config.json may still name does not exist. */
export const REMOVED_OPTIONS: ReadonlyMap<string, string> = new Map([
  ['correct', 'the session corrects its inventory, and tells onReconciled'],
  ['defaults', 'every server has all protections'],
  ['keepsDeals', ALWAYS_ON],
  ['namesakeStaysOut', ALWAYS_ON],
  ['outlastDisk', ALWAYS_ON],
  ['preloadHalf', ALWAYS_ON],
  ['protocolVersion', 'all servers speak one protocol'],
  ['rationScarceItems', ALWAYS_ON],
  ['reconcileAtStart', ALWAYS_ON],
  ['refuseMissing', ALWAYS_ON],
  ['refuseOutdated', ALWAYS_ON],
  ['spareKeepers', ALWAYS_ON],
  ['withholdsExcess', ALWAYS_ON],
  ['withholdUnsaved', ALWAYS_ON],
])
