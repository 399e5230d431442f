import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { cp, mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { Game } from './game.js'
import { findProgram } from './program.js'
import { ROOT } from './sidecar.js'

const SERVERS = ['luantiserver', 'minetestserver', '/usr/games/luantiserver', '/usr/games/minetestserver']

/**
 * Headless Luanti servers with the mod, and a second mod that plays or tests it. Its scripted player carries worn tools and
 * items with binary metadata between inventories, and clicks the buttons of the formspec, while the chests are pushed about.
 */
export function luanti(driver: 'play' | 'test' = 'play'): Game {
  const server = findProgram(SERVERS, 'on Debian or Ubuntu, run `apt-get install minetest-server`')
  const source = join(ROOT, 'integrations', 'luanti')
  return {
    title: 'Luanti servers',
    emptiesStorage: true,
    bringsNode: false,
    least: { switches: 0, pushes: 10 },
    async install({ directory: world, url }, checkpoints) {
      await cp(join(source, 'silo_mesh'), join(world, 'worldmods', 'silo_mesh'), { recursive: true })
      await cp(join(source, driver), join(world, 'worldmods', driver), { recursive: true })
      // An empty game within the world, so that the play depends on no installed one.
      await mkdir(join(world, 'game', 'mods'), { recursive: true })
      await writeFile(join(world, 'game', 'game.conf'), 'title = Play\n')
      await writeFile(join(world, 'world.mt'), 'gameid = play\nbackend = sqlite3\n')
      const settings = {
        'secure.http_mods': 'silo_mesh',
        'silo_mesh.url': url,
        'silo_mesh_play.forget_marks': !checkpoints,
        bind_address: '127.0.0.1',
        ipv6_server: false,
        port: await freeUdpPort(),
        server_announce: false,
        mg_name: 'singlenode',
        server_map_save_interval: 2,
      }
      const config = join(world, 'minetest.conf')
      const lines = Object.entries(settings).map(([name, value]) => `${name} = ${value}\n`)
      await writeFile(config, lines.join(''))
      return [server, '--world', world, '--config', config, '--logfile', '']
    },
  }
}

async function freeUdpPort(): Promise<number> {
  const socket = createSocket('udp4').bind(0, '127.0.0.1')
  await once(socket, 'listening')
  const { port } = socket.address()
  await once(socket.close(), 'close')
  return port
}
