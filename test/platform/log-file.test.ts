import { spawnSync } from 'node:child_process'
import { closeSync, openSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import t from 'tap'
import { LogFile } from '../../src/platform/log-file.js'

function fileThat(state: 'is full' | 'hangs') {
  const file = { text: '', lost: 0, isSick: true, heal: () => {} }
  const write = async (bytes: Uint8Array) => {
    if (file.isSick && state === 'is full') throw new Error('ENOSPC')
    if (file.isSick) await new Promise<void>((resolve) => (file.heal = resolve))
    const taken = bytes.subarray(0, 100_000)
    file.text += Buffer.from(taken).toString()
    return taken.length
  }
  const writeSync = () => {
    throw new Error('ENOSPC')
  }
  return { file, log: new LogFile({ write, writeSync }, (lines) => (file.lost += lines)) }
}

for (const state of ['is full', 'hangs'] as const)
  t.test(`a log whose file ${state} keeps a mebibyte, and counts the other lines`, async (t) => {
    const { file, log } = fileThat(state)
    const lineOf = (number: number) => `${number}`.padEnd(1_023).concat('\n')
    for (let number = 0; number < 2_000; number++) {
      log.write(lineOf(number))
      await nextTurn()
    }
    t.doesNotThrow(() => log.flush())
    file.isSick = false
    file.heal()
    log.write(lineOf(2_000))
    await nextTurn()
    const kept = file.text.length / 1_024
    t.ok(kept >= 1_024 && kept < 1_030, `${kept} lines`)
    t.equal(file.text, Array.from({ length: kept }, (_, number) => lineOf(number)).join(''))
    t.equal(kept + file.lost, 2_001)
  })

t.test('the last lines reach a file although the process exits at once', async (t) => {
  const path = join(t.testdir(), 'log')
  const module = (name: string) => JSON.stringify(new URL(`../../src/terminal/${name}.js`, import.meta.url))
  const program = `
    const logger = await (await import(${module('logs')})).loggerFromVariables((await import(${module('context')})).processContext())
    ;(await import(${module('../platform/log-file')})).queueStandardError(logger)
    for (const word of ['first', 'second']) logger.error({}, word)
    process.on('exit', () => ['third', 'fourth'].map((word) => logger.error({}, word)))
    process.exit(3)`
  const file = openSync(path, 'a')
  const { status } = spawnSync(process.execPath, ['--input-type=module', '-e', program], {
    stdio: ['ignore', 'ignore', file],
  })
  closeSync(file)
  t.equal(status, 3)
  t.same(
    readFileSync(path, 'utf8')
      .match(/first|second|third|fourth/g)
      ?.sort(),
    ['first', 'fourth', 'second', 'third'],
  )
})
