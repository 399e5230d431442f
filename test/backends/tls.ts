import { execFileSync } from 'node:child_process'
import { chmodSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { type AddressInfo, createServer, type Server } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Test } from 'tap'
import type { Backend } from '../../src/index.js'

export const WHO = { clusterId: 'test', serverId: 'a', onNews: () => undefined }

/** A self-signed certificate for names such as `DNS:localhost` or `IP:127.0.0.1`. */
export function certificateFor(t: Test, names: string) {
  const directory = mkdtempSync(join(tmpdir(), 'silo-tls-'))
  chmodSync(directory, 0o755)
  t.teardown(() => rmSync(directory, { recursive: true, force: true }))
  const [keyFile, certFile] = [join(directory, 'key.pem'), join(directory, 'cert.pem')]
  const key = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', '-keyout', keyFile]
  const subject = ['-subj', '/CN=test', '-addext', `subjectAltName=${names}`]
  execFileSync('openssl', ['req', '-x509', ...key, '-out', certFile, '-days', '2', ...subject], {
    stdio: 'ignore',
  })
  return { keyFile, certFile, ca: readFileSync(certFile, 'utf8'), key: readFileSync(keyFile, 'utf8') }
}

export async function listening(t: Test, server: Server): Promise<number> {
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  t.teardown(() => void server.close())
  return (server.address() as AddressInfo).port
}

/** The port of a proxy whose server is away: it accepts a connection, says `greeting`, and closes it. */
export function proxyWithoutServer(t: Test, greeting = ''): Promise<number> {
  return listening(
    t,
    createServer((socket) =>
      socket
        .on('error', () => undefined)
        .resume()
        .end(greeting),
    ),
  )
}

/** 'connects', 'away', or the code of a refusal. */
export async function outcomeOf(backend: Backend): Promise<string> {
  try {
    await (await backend.connect(WHO)).close()
    return 'connects'
  } catch (error) {
    const { code, retryable } = error as { code: string; retryable?: boolean }
    return retryable === false ? code : 'away'
  }
}

export async function warningsOf(backend: Backend): Promise<readonly string[] | undefined> {
  const session = await backend.connect(WHO)
  await session.close()
  return session.warnings
}
