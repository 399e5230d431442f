import { serveParent } from '../../src/platform/serve-parent.js'

serveParent({ never: () => new Promise(() => undefined) })
