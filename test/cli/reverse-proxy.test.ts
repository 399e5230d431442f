import { execFileSync, spawn } from 'node:child_process'
import { existsSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { delimiter, join } from 'node:path'
import t, { type Test } from 'tap'
import { freePort } from '../../src/platform/free-port.js'
import { until } from '../until.js'
import { silo, temporaryDirectory } from './harness.js'
import { Running } from './running.js'

const PLACES = [...(process.env.PATH ?? '').split(delimiter), '/usr/sbin']
const program = (name: string) => PLACES.map((place) => join(place, name)).find(existsSync)
const NGINX = program('nginx')
const OPENSSL = program('openssl')
const skip = NGINX && OPENSSL ? false : 'service missing: the programs nginx and openssl are not installed'

/** An nginx with TLS that passes one path on, as an ingress does. */
async function startProxy(
  t: Test,
  root: string,
  serverPort: number,
): Promise<{ port: number; certificate: string }> {
  const port = await freePort()
  const [key, certificate] = [`${root}/key.pem`, `${root}/certificate.pem`]
  const subject = ['-subj', '/CN=localhost', '-addext', 'subjectAltName=DNS:localhost']
  const words = ['req', '-x509', '-newkey', 'rsa:2048', '-nodes', '-days', '2', ...subject]
  execFileSync(OPENSSL!, [...words, '-keyout', key, '-out', certificate], { stdio: 'ignore' })
  const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi']
  await writeFile(
    `${root}/nginx.conf`,
    `daemon off; master_process off; pid ${root}/pid; error_log ${root}/error.log;
events {}
http {
  access_log off; ${temporary.map((name) => `${name}_temp_path ${root}/${name};`).join(' ')}
  server {
    listen 127.0.0.1:${port} ssl;
    ssl_certificate ${certificate}; ssl_certificate_key ${key};
    location /mesh/ {
      proxy_pass http://127.0.0.1:${serverPort};
      proxy_http_version 1.1;
      proxy_set_header Upgrade $http_upgrade;
      proxy_set_header Connection upgrade;
    }
  }
}
`,
  )
  const nginx = spawn(NGINX!, ['-c', `${root}/nginx.conf`, '-e', `${root}/error.log`], { stdio: 'ignore' })
  t.teardown(() => nginx.kill())
  return { port, certificate }
}

t.test('a server behind a reverse proxy with TLS and a path', { skip }, async (t) => {
  const root = await temporaryDirectory(t)
  const serverPort = await freePort()
  const { port, certificate } = await startProxy(t, root, serverPort)
  const [one, two, three] = ['one', 'two', 'three'].map((name) => ['--data-dir', `${root}/${name}`])
  const advertise = `wss://localhost:${port}/mesh/one`
  const init = ['init', '--cluster', 'sky', '--server', 'one', '--listen', `127.0.0.1:${serverPort}`]
  t.match(await silo([...init, '--advertise', advertise, ...one!]), { exitCode: 0 })
  const trust = { NODE_EXTRA_CA_CERTS: certificate }
  const first = new Running(t, ['join', '--json', ...one!], trust)
  t.match(await first.next(), { address: advertise })
  const { token } = JSON.parse((await silo(['invite', '--json', ...one!])).stdout)
  const second = new Running(t, ['join', '-', '--server', 'two', '--json', ...two!], trust, `${token}\n`)
  await second.next()
  const isLinked = async () => JSON.parse((await silo(['status', '--json', ...two!])).stdout).links === 1
  await until(async () => await isLinked())
  const deposit = ['storage', 'deposit', 'vault', 'diamond', '3', '--level', 'STRONG', ...two!]
  t.match(await silo(deposit), { exitCode: 0, stdout: /now holds 3/ })

  t.comment('who does not trust the certificate says so')
  const stranger = ['join', '-', '--server', 'three', '--json', ...three!]
  const third = new Running(t, stranger, {}, `${token}\n`)
  t.equal(await third.exit, 75)
  t.match(third.stderr, /self-signed certificate/)
  t.notMatch(first.stderr, /does not lead to this server/)
})
