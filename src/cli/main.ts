import { processContext } from '../terminal/context.js'
import { MissingPackageError } from './errors.js'
import { explainImport } from './missing-package.js'

/** EX_CONFIG of sysexits.h, as `ExitCode.config`, which cannot be imported without the packages of the command line. */
const EXIT_CONFIG = 78

/** The program `silo-mesh`. */
export async function main(): Promise<void> {
  // A reader that has seen enough (`silo-mesh watch | head`) is no error.
  process.stdout.on('error', (error: NodeJS.ErrnoException) => {
    if (error.code === 'EPIPE') process.exit()
    throw error
  })
  try {
    const { run } = await import('./program.js')
    process.exitCode = await run(process.argv.slice(2), processContext())
  } catch (error) {
    const meaning = explainImport(error)
    if (!(meaning instanceof MissingPackageError)) throw error
    process.stderr.write(`silo-mesh: ${meaning.message}\n`)
    process.exitCode = EXIT_CONFIG
  } finally {
    // PM2 listens on an IPC channel inside this process, which would keep it alive after the server has stopped.
    process.channel?.unref()
  }
}
