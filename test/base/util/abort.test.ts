import { getEventListeners } from 'node:events'
import t from 'tap'
import { onAbort } from '../../../src/base/util/abort.js'

t.test('any number of waits share one listener, which goes with the last of them', async (t) => {
  const controller = new AbortController()
  const listeners = () => getEventListeners(controller.signal, 'abort').length
  const ended: number[] = []
  const wait = (number: number) => onAbort(controller.signal, () => ended.push(number))
  const disarms = Array.from({ length: 100 }, (_, number) => wait(number))
  t.equal(listeners(), 1)
  for (const disarm of disarms) disarm()
  t.equal(listeners(), 0)
  wait(1)
  wait(2)()
  wait(3)
  controller.abort()
  wait(4)
  t.same([ended, listeners()], [[1, 3, 4], 0])
})
