import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { median } from './statistics.js'

const RUNS = 5
const PRINT_CPU = 'const { user, system } = process.cpuUsage(); console.log((user + system) / 1e3)'

/** The CPU time of a process that only imports the package, and of one that does nothing. */
export async function importCpuMs(): Promise<{ packageMs: number; bareMs: number }> {
  const entry = JSON.stringify(import.meta.resolve('silo-mesh'))
  const times = { package: [] as number[], bare: [] as number[] }
  for (let run = 0; run < RUNS; run++) {
    times.package.push(await cpuMsOf(`await import(${entry})`))
    times.bare.push(await cpuMsOf(''))
  }
  return { packageMs: median(times.package), bareMs: median(times.bare) }
}

async function cpuMsOf(program: string): Promise<number> {
  const flags = ['--input-type=module', '--eval', `${program}\n${PRINT_CPU}`]
  const { stdout } = await promisify(execFile)(process.execPath, flags)
  return Number(stdout)
}
