import { cpSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { silentLogger } from '../../../src/base/model/logger.js'
import type { MachineMemory } from '../../../src/base/ports/environment.js'
import { DurableState } from '../../../src/durable/commit/durable-state.js'
import { createRealEnvironment } from '../../../src/platform/real-environment.js'

class Memory implements MachineMemory {
  private readonly notes = new Map<string, Uint8Array>()
  read = (name: string) => this.notes.get(name)
  write = (name: string, bytes: Uint8Array) => void this.notes.set(name, bytes)
  forget = (name: string) => void this.notes.delete(name)
}

t.test(
  'a backup that is put back into its directory reclaims the writes of all earlier processes there',
  async (t) => {
    const root = t.testdir({ data: {} })
    const dataDir = join(root, 'data')
    const open = (machineMemory: MachineMemory) => {
      const config = { serverId: 'b', dataDir, worlds: [], ledger: undefined, logger: silentLogger }
      return DurableState.open(config, { ...createRealEnvironment(), machineMemory })
    }
    const machine = new Memory()
    const first = await open(machine)
    await first.close()
    cpSync(dataDir, join(root, 'backup'), { recursive: true })
    const second = await open(machine)
    const { replica } = await second.takeNewIncarnation([])
    await second.close()

    const putBack = async (memory: MachineMemory) => {
      for (const name of await createRealEnvironment().disk.list(dataDir)) rmSync(join(dataDir, name))
      cpSync(join(root, 'backup'), dataDir, { recursive: true })
      const state = await open(memory)
      const { elsewhere } = await state.takeNewIncarnation([replica], replica)
      await state.close()
      return elsewhere
    }
    t.same(await putBack(new Memory()), [replica], 'a machine that has started since knows nothing')
    t.same(await putBack(machine), [])
    t.same(await putBack(machine), [], 'another process has written there since, as yet another replica')
  },
)
