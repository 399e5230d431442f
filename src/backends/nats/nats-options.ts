import { isIP } from 'node:net'
import { checkServerIdentity, type PeerCertificate } from 'node:tls'
import type { NodeConnectionOptions } from '@nats-io/transport-node'
import { requireNoIgnoredPlace } from '../../base/model/database-url/ignored-parts.js'
import { decoded, hostOf, readDatabaseUrl } from '../../base/model/database-url/read-url.js'
import { ConfigError } from '../../base/model/errors.js'
import { checkParameters, protectionOf } from '../url-parameters.js'

const WHAT = 'NatsBackend'

/** The client's options for some URLs of one cluster. The parts that have no effect go to `warnings`. @throws ConfigError */
export function connectOptions(
  texts: readonly string[],
  password: string | undefined,
  options: NodeConnectionOptions = {},
  warnings: string[] = [],
): NodeConnectionOptions {
  const urls = (texts.length > 0 ? texts : ['']).map(readNatsUrl)
  const first = urls[0]!
  const usesTls = Boolean(options.tls) || urls.some(({ protocol }) => protocol === 'tls:')
  for (const url of urls) {
    warnings.push(...checkParameters(url, WHAT, [], protectionOf(options.tls || usesTls)))
    if (url.username !== '' && url.username !== first.username)
      warnings.push('the URLs name different users, and only that of the first one counts')
  }
  const user = decoded(first.username)
  const pass = password ?? decoded(first.password)
  return {
    ...(user !== '' && { user }),
    ...(pass !== '' && { pass }),
    ...options,
    ...(usesTls && { tls: { ...checkOfAddresses(urls.map(hostOf), options.tls ?? {}), ...options.tls } }),
    servers: urls.map(({ host }) => host),
    reconnect: false,
  }
}

/** @throws ConfigError */
function readNatsUrl(text: string): URL {
  const url = readDatabaseUrl(text, { what: WHAT, schemes: ['nats:', 'tls:'] })
  requireNoIgnoredPlace(text, url, WHAT, [])
  if (url.pathname.length > 1)
    throw new ConfigError(
      `${WHAT}: the path in the URL would be ignored, so remove it. To keep a new mesh apart from others, give it a \`prefix\``,
    )
  return url
}

/** For a server that it dials by address, the client would compare the certificate with the name 'localhost'. */
function checkOfAddresses(hosts: readonly string[], tls: object): object {
  if ((tls as { servername?: string }).servername || !hosts.some((host) => isIP(host))) return {}
  return {
    checkServerIdentity(_name: string, certificate: PeerCertificate): Error | undefined {
      const errors = hosts.map((host) => checkServerIdentity(host, certificate))
      return errors.includes(undefined) ? undefined : errors[0]
    },
  }
}
