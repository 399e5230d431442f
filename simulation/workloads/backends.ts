import { strong } from './strong.js'
import { withdrawals } from './withdrawals.js'
import type { Workload } from './workload.js'

/** Items and strong operations, on servers that share a store with which everything can go wrong. */
export const backends: Workload = {
  ...strong,
  name: 'backends',
  begin(run) {
    withdrawals.begin(run)
    strong.begin(run)
  },
}
