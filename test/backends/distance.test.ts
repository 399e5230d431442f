/** A near server appends for a distant one on the real databases. memory/distance.test.ts has the faults. */
import t from 'tap'
import { SERVICES } from '../released/backends.js'
import { today } from '../released/releases.js'
import { Servers } from '../released/servers.js'
import { checkWritesFromAfar, distantUrl } from './from-afar.js'

for (const { backend, clean, skip } of SERVICES)
  t.test(backend.type, { skip }, async (t) => {
    const [servers, build] = [new Servers(t), await today()]
    const url = await distantUrl(t, backend.url)
    try {
      const near = await servers.start(build, 'near', { backend })
      await checkWritesFromAfar(t, await servers.start(build, 'far', { backend: { ...backend, url } }), [
        near,
      ])
    } finally {
      await servers.stop()
      await clean()
    }
  })
