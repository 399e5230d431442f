import { isIP } from 'node:net'
import { checkServerIdentity, type PeerCertificate } from 'node:tls'
import type { NodeConnectionOptions } from '@nats-io/transport-node'
import { decoded, hostOf, readDatabaseUrl } from '../../base/model/database-url/read-url.js'
import { checkParameters, protectionOf } from '../url-parameters.js'

const WHAT = 'NatsBackend'

/** The client's options for some URLs of one cluster. The parts that have no effect go to `warnings`. @throws ConfigError */
export function connectOptions(
  texts: readonly string[],
  password: string | undefined,
  options: NodeConnectionOptions = {},
  warnings: string[] = [],
): NodeConnectionOptions {
  const urls = (texts.length > 0 ? texts : ['']).map((text) =>
    readDatabaseUrl(text, { what: WHAT, schemes: ['nats:', 'tls:'] }),
  )
  const first = urls[0]!
  const usesTls = Boolean(options.tls) || urls.some(({ protocol }) => protocol === 'tls:')
  for (const url of urls) {
    warnings.push(...checkParameters(url, WHAT, [], protectionOf(options.tls || usesTls)))
    if (url.pathname.length > 1)
      warnings.push('the path in the URL has no effect: use `prefix` to keep meshes apart')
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
