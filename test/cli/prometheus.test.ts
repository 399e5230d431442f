import { spawnSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { FAMILIES, METRIC_PREFIX } from '../../src/admin/http/metrics.js'
import { freePort } from '../../src/platform/free-port.js'
import { ServerProgram } from '../../src/platform/server-program.js'
import { ROOT } from '../project.js'
import { until } from '../until.js'
import { temporaryDirectory } from './harness.js'
import { servedAlone, servedThree } from './served.js'

const skip = spawnSync('promtool', ['--version']).error
  ? 'service missing: prometheus is not installed'
  : false
const read = (path: string) => readFileSync(join(ROOT, path), 'utf8')

t.test(
  'Prometheus scrapes a mesh under a fault, answers every shipped query, and fires an alert',
  { skip },
  async (t) => {
    const { a, b, c } = await servedThree(t)
    const directory = await temporaryDirectory(t)
    const rules = read('deploy/prometheus-alerts.yml')
    // Only the waiting times differ from the shipped rules.
    writeFileSync(join(directory, 'rules.yml'), rules.replace(/for: \w+/g, 'for: 1s'))
    const targets = [a, b, c].map(({ admin }) => new URL(admin.url!).host)
    const config = {
      global: { scrape_interval: '1s', evaluation_interval: '1s' },
      rule_files: ['rules.yml'],
      scrape_configs: [{ job_name: 'silo-mesh', static_configs: [{ targets }] }],
    }
    writeFileSync(join(directory, 'prometheus.yml'), JSON.stringify(config))
    const port = await freePort()
    const words = [
      `--config.file=${directory}/prometheus.yml`,
      `--storage.tsdb.path=${directory}/data`,
      `--web.listen-address=127.0.0.1:${port}`,
    ]
    const prometheus = new ServerProgram({ program: 'prometheus', words, port })
    await prometheus.start()
    try {
      const query = async (text: string) => {
        const response = await fetch(
          `http://127.0.0.1:${port}/api/v1/query?${new URLSearchParams({ query: text })}`,
        )
        // It answers 503 while it starts.
        if (response.status === 503) return []
        const body = (await response.json()) as { error?: string; data: { result: unknown[] } }
        if (body.error) throw new Error(`${text}: ${body.error}`)
        return body.data.result
      }
      const hasData = (text: string) => until(async () => (await query(text)).length > 0)

      await b.node.storage('vault').deposit('diamond', 5).reached('STRONG', { timeoutMs: 60_000 })
      const input = await (await fetch(`${b.admin.url}/metrics`)).text()
      t.match(input, /^silo_mesh_operations_total\{type="deposit",outcome="durable"\} 1$/m)
      t.match(spawnSync('promtool', ['check', 'metrics'], { input, encoding: 'utf8' }), {
        status: 0,
        stderr: /^$/,
      })
      t.equal(spawnSync('promtool', ['check', 'rules', join(ROOT, 'deploy/prometheus-alerts.yml')]).status, 0)

      const { panels } = JSON.parse(read('deploy/grafana-dashboard.json')) as {
        panels: { targets: { expr: string }[] }[]
      }
      const expressions = panels.flatMap(({ targets }) => targets.map(({ expr }) => expr))
      t.ok(expressions.length > 10)
      for (const text of expressions)
        t.ok(await hasData(text.replaceAll('$instance', '.*').replaceAll('$__rate_interval', '1m')), text)
      t.same(await query('ALERTS{severity="critical"}'), [])

      await Promise.all([b.node.stop(), c.node.stop()])
      t.ok(await hasData('ALERTS{alertname="SiloMeshFailure",alertstate="firing",check="majority"}'))
      t.ok(await hasData('count(ALERTS{alertname="SiloMeshServerDown",alertstate="firing"}) == 2'))
      // Without its threshold every rule must find series, or a misspelt name would silence it for good.
      for (const [, text] of rules.matchAll(/expr: (.*) [=<>]+ \d+$/gm)) t.ok(await hasData(text!), text!)
      t.equal(rules.match(/expr: .* [=<>]+ \d+$/gm)?.length, rules.match(/- alert:/g)?.length)
    } finally {
      await prometheus.kill()
    }
  },
)

t.test(
  'a member that has stopped cleanly fires no alert, unlike its crashed successor',
  { skip },
  async (t) => {
    const target = (instance: string) => `job="silo-mesh",instance="${instance}"`
    const info = (instance: string, mesh: string, server: string) =>
      `silo_mesh_info{${target(instance)},mesh="${mesh}",server="${server}"}`
    const series = {
      [info('lobby', 'sky', 'lobby')]: '1x60',
      [`silo_mesh_peer_off_duty{${target('lobby')},peer="night"}`]: '0 0 1x58',
      [`silo_mesh_peer_off_duty{${target('lobby')},peer="next"}`]: '0x60',
      // A server that has restarted since a crash cannot tell it from a stop.
      [info('restarted', 'sky', 'restarted')]: '1x60',
      [`silo_mesh_peer_off_duty{${target('restarted')},peer="next"}`]: '1x60',
      // Another server takes the address of the stopped member after half an hour, and crashes.
      [`up{${target('reused')}}`]: '1 1 0x28 1 1 0x28',
      [info('reused', 'sky', 'night')]: '1 1 stale',
      [info('reused', 'sky', 'next')]: '_x31 1 1 stale',
      [`up{${target('namesake')}}`]: '1 1 0x58',
      [info('namesake', 'another', 'night')]: '1 1 stale',
    }
    const down = (time: string, ...instances: string[]) => ({
      expr: 'count by (instance) (ALERTS{alertstate="firing"})',
      eval_time: time,
      exp_samples: instances.map((instance) => ({ labels: `{instance="${instance}"}`, value: 1 })),
    })
    const test = {
      interval: '1m',
      input_series: Object.entries(series).map(([name, values]) => ({ series: name, values })),
      promql_expr_test: [down('25m', 'namesake'), down('55m', 'namesake', 'reused')],
    }
    const file = join(await temporaryDirectory(t), 'test.yml')
    writeFileSync(
      file,
      JSON.stringify({ rule_files: [join(ROOT, 'deploy/prometheus-alerts.yml')], tests: [test] }),
    )
    const { status, stderr, stdout } = spawnSync('promtool', ['test', 'rules', file], { encoding: 'utf8' })
    t.equal(status, 0, stdout + stderr)
  },
)

t.test(
  'the number of series does not grow with the storages, and the manual lists every metric',
  async (t) => {
    const a = await servedAlone(t)
    const scrape = async () => {
      await a.run(['doctor'])
      return (await fetch(`${a.admin.url}/metrics`)).text()
    }
    const before = await scrape()
    for (let index = 0; index < 5_000; index++) a.node.storage(`player-${index}`).deposit('dirt', 2)
    const after = await until(async () => /.*^silo_mesh_items 10000$.*/ms.exec(await scrape())?.[0])
    t.equal(after.split('\n').length, before.split('\n').length)
    const manual = read('docs/operations/monitoring.md')
    for (const name of Object.keys(FAMILIES)) t.ok(manual.includes(`\`${name}\``), METRIC_PREFIX + name)
  },
)
