import type { Benchmark } from './benchmark.js'
import { itemChurn } from './item-churn.js'
import { largeItems } from './large-items.js'
import { listing } from './listing.js'

const PARTS = [largeItems, listing, itemChurn]

/** All about kinds of items: reading texts, storing large ones, listing many, and what is left of those that are gone. */
export const allOfItems: Benchmark = {
  description: PARTS.map(({ description }) => description).join('; '),
  defaultSeconds: 20,
  async run({ report, seconds, workplace }) {
    let results = {}
    for (const part of PARTS) {
      results = { ...results, ...(await part.run({ report, seconds: seconds / 2, workplace })) }
      report.line()
    }
    return results
  },
}
