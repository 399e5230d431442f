import t from 'tap'
import { serveAdmin } from '../../src/admin.js'
import { parseConfig } from '../../src/data-directory/config-file.js'
import { until } from '../until.js'
import { servedAlone } from './served.js'

t.test('storage supply prints totals, holders, depositors and what is missing', async (t) => {
  const { admin, json, node, run } = await servedAlone(t, { itemScales: { 'shop:coins': 2 } })
  await until(async () => (await json(['storage', 'supply'])).hour_ms !== null)
  node.storage('bank').deposit('shop:coins', '1234.56', { by: 'mal\u202elory' })
  await node.storage('vault').deposit('diamond', 7).durable

  const all = await run(['storage', 'supply', '--limit', '1'])
  t.match(
    all.stdout,
    /shop:coins\W+1234\.56 │ \+1234\.56\W+\+1234\.56\W+bank: 1234\.56\W+mal\S+lory: 1234\.56/,
  )
  t.notMatch(all.stdout, /\u202e|diamond/)
  t.match(all.stderr, /^1 of 2 items are shown.*\nThis server has counted for only/)
  t.match(
    (await run(['storage', 'supply', 'diamond'])).stdout,
    /holders, of 1.*vault\W+7.*last hour.*no name\W+7/s,
  )
  t.match(await json(['storage', 'supply', 'shop:coins', '--sort', 'day']), {
    items: [{ total: /^123456$/, scale: 2, depositors: [{ net: /^123456$/ }] }],
  })
  t.match(await run(['storage', 'supply', 'diamond[damage=']), { exitCode: 64, stdout: /^$/ })
  t.notMatch(
    await (await fetch(`${admin.url}/metrics`)).text(),
    /item_supply/,
    'no item is a metric by default',
  )

  await admin.close()
  await t.rejects(serveAdmin(node, { metricItems: ['no such id!'] }), { code: 'CONFIG_INVALID' })
  const { url } = await serveAdmin(node, {
    http: '127.0.0.1:0',
    metricItems: ['diamond', 'minecraft:diamond'],
  })
  const scrape = async () =>
    (await (await fetch(`${url}/metrics`)).text()).match(/^silo_mesh_item_supply.*/gm)
  t.same(await until(scrape), ['silo_mesh_item_supply{item="minecraft:diamond"} 7'])
})

t.test('config.json refuses a metric item that is no id', async (t) => {
  const config = (item: string) =>
    parseConfig(
      '/data',
      JSON.stringify({ cluster_id: 'c', server_id: 'a', secret_file: 's', metric_items: [item] }),
    )
  t.same(config('diamond').metric_items, ['diamond'])
  t.throws(() => config('diamond[damage=1]'), { message: /config\.json: metric_items: / })
})
