import t from 'tap'
import { MemoryBackend } from '../../../src/index.js'
import { backendConformance } from '../../../src/testing.js'
import { defineIn } from '../../define-in.js'

t.test('conformance', async (t) => {
  backendConformance(defineIn(t), () => {
    const backend = new MemoryBackend()
    return { open: () => backend, close: async () => undefined }
  })
})
