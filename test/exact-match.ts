import { Has, Match } from 'tcompare'

/**
 * Makes tap's loose comparisons exact where they would hide a wrong count. By itself, `t.match` finds '64' in '640', and like
 * `t.has` and `t.rejects` it takes a list for any prefix of it, even the empty one. The test runner loads this module into every process.
 */
for (const comparison of [Has, Match]) {
  const { test } = comparison.prototype
  comparison.prototype.test = function (this: Has) {
    const { expect, object } = this
    const isQuantity = typeof expect === 'string' && /^-?\d+(\.\d+)?$/.test(expect)
    if (isQuantity && String(object) !== expect) return false
    if (Array.isArray(expect) && Array.isArray(object) && expect.length !== object.length) return false
    return test.call(this)
  }
}
