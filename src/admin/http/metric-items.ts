import { ConfigError } from '../../base/model/errors.js'
import { canonicalItemId, DEFAULT_NAMESPACE } from '../../base/model/items/item-id.js'

/** The items whose totals can be chosen as metrics. */
export const MAX_METRIC_ITEMS = 100

/** Returns the canonical ids, each once. @throws ConfigError */
export function checkMetricItems(items: readonly string[], itemNamespace = DEFAULT_NAMESPACE): string[] {
  if (!Array.isArray(items) || items.length > MAX_METRIC_ITEMS)
    throw new ConfigError(`metricItems: a list of at most ${MAX_METRIC_ITEMS} item ids expected`)
  try {
    return [...new Set(items.map((item) => canonicalItemId(item, itemNamespace)))]
  } catch (error) {
    throw new ConfigError(`metricItems: ${(error as Error).message}`, { cause: error })
  }
}
