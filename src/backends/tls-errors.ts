const CODES = /^(ERR_TLS_CERT|ERR_OSSL|CERT_|DEPTH_ZERO|SELF_SIGNED|UNABLE_TO)/
/** Drivers replace the code of an error, or wrap it, so the texts of Node and OpenSSL count too. */
const TEXTS =
  /certificate|wrong version number|packet length too long|unsupported protocol|alert (handshake failure|protocol version|unknown ca)|does not support (SSL|secure|'tls')/i

/**
 * Whether TLS failed for a reason that an operator must remove. A connection that merely ends during the handshake is
 * not one: that is what a proxy does while its server is away.
 */
export function isTlsRefusal(error: unknown): boolean {
  const { code, message } = error as { code?: unknown; message?: unknown }
  return CODES.test(String(code)) || TEXTS.test(String(message))
}
