/** Preloaded into a server, which then dies as by `kill -9` once the first batch of a rollback is in its journal. */
import { PlanWork } from '../../src/node/rollback/plan-work.js'

const { apply } = PlanWork.prototype
PlanWork.prototype.apply = async function (...given) {
  const outcomes = await apply.apply(this, given)
  process.kill(process.pid, 'SIGKILL')
  return outcomes
}
