import fs from 'node:fs'
import type SecretStream from '@hyperswarm/secret-stream'
import { ConfigError } from '../base/model/errors.js'
import { requireLoadableAddons } from './crashing-addons.js'

/** What needs each addon, and on which kinds of Linux it loads. */
const ADDONS = {
  'sodium-native': {
    feature: 'Links between servers',
    linux: 'Linux with glibc 2.33 or newer, or Alpine with sodium-native 5.2.0 or newer',
  },
  'udx-native': {
    feature: 'Swarms',
    linux:
      'Linux with glibc 2.33 or newer, such as the image node:22-slim. On Alpine, use listen and peers instead of a swarm',
  },
} as const

let loaded: typeof SecretStream | undefined

/**
 * Loads the encryption of links on first use, because its addon does not exist for every platform and importing
 * silo-mesh must never fail. @throws ConfigError
 */
export async function loadSecretStream(): Promise<typeof SecretStream> {
  if (loaded) return loaded
  requireLoadableAddons(['@hyperswarm/secret-stream'])
  try {
    loaded = (await import('@hyperswarm/secret-stream')).default
    return loaded
  } catch (error) {
    throw unsupportedPlatform('sodium-native', error)
  }
}

/** Explains why a package with a native addon did not load. */
export function unsupportedPlatform(addon: keyof typeof ADDONS, cause: unknown): ConfigError {
  const { feature, linux } = ADDONS[addon]
  const reason = String((cause as Error).message).split('\n')[0]
  return new ConfigError(
    `${feature} need a native addon that does not load on ${platformName()} (${reason}). Use macOS, Windows or ${linux}. You can also connect the servers through a backend, which needs no addon. See docs/operations/deploying.md`,
    { cause },
  )
}

function platformName(): string {
  const name = `${process.platform}-${process.arch}`
  if (process.platform !== 'linux') return name
  const report = process.report.getReport() as { header: { glibcVersionRuntime?: string } }
  const glibc = report.header.glibcVersionRuntime
  if (fs.existsSync('/etc/alpine-release')) return `${name} (Alpine, with musl)`
  return `${name} with ${glibc === undefined ? 'musl' : `glibc ${glibc}`}`
}
