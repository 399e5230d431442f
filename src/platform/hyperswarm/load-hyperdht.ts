import { requireLoadableAddons } from '../crashing-addons.js'
import { unsupportedPlatform } from '../native-addons.js'

/** The DHT under Hyperswarm. It is loaded on use, for its native addons. @throws ConfigError on a platform without them */
export async function loadHyperdht(): Promise<typeof import('hyperdht')> {
  requireLoadableAddons(['hyperdht', 'hyperswarm'])
  return import('hyperdht').catch((error: unknown) => {
    throw unsupportedPlatform('udx-native', error)
  })
}
