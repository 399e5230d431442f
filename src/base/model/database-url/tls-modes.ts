/** What a URL can ask of TLS, from the weakest to the strictest. Unlike 'required', 'unverified' says that any certificate will do. */
const TLS_MODES = ['off', 'preferred', 'unverified', 'required', 'verify-ca', 'verify-full'] as const

export type TlsMode = (typeof TLS_MODES)[number]

/** The words of libpq, `pg`, MySQL, the JDBC drivers, Prisma and Go, without separators. */
const SPELLINGS: Readonly<Record<TlsMode, RegExp>> = {
  off: /^(0|false|no|off|(cert)?none|disabled?)$/,
  preferred: /^(allow|prefer(red)?)$/,
  unverified: /^(trust|noverify|skipverify|acceptinvalidcerts)$/,
  required: /^required?$/,
  'verify-ca': /^verifyca$/,
  'verify-full': /^(verifyfull|verifyidentity|strict)$/,
}

export function tlsModeOf(word: string): TlsMode | undefined {
  const plain = word.toLowerCase().replace(/[-_\s]/g, '')
  return TLS_MODES.find((mode) => SPELLINGS[mode].test(plain))
}

export function isOn(word: string): boolean {
  return /^(1|true|yes|on)$/i.test(word)
}

export function strictestOf(modes: readonly (TlsMode | undefined)[]): TlsMode | undefined {
  return TLS_MODES.findLast((mode) => modes.includes(mode))
}

export function demandsTls(mode: TlsMode | undefined): boolean {
  return mode !== undefined && mode !== 'off' && mode !== 'preferred'
}

export function verifies(mode: TlsMode | undefined): boolean {
  return mode === 'verify-ca' || mode === 'verify-full'
}
