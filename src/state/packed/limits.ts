/** A storage with more kinds of item stays awake, because waking it would take more than about 10 ms. */
export const MAX_DORMANT_KINDS = 8_192
/** What waking a storage costs, in the units in which the callers of a scan count their work: cells looked at. */
export const WAKING_COST = 32
/** The cost of reading a storage's block without waking it, in the same units. */
export const READING_COST = 8
