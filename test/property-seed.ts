import fc from 'fast-check'
import { RUN_SEED } from './seeds.js'

/**
 * Seeds every property test that names no seed of its own, so that a run can be repeated. The test runner loads this
 * module into every process.
 */
fc.configureGlobal({ seed: RUN_SEED })

// Forked children have no property tests, and start sooner without fast-check.
process.execArgv = process.execArgv.filter((word) => word !== `--import=${import.meta.url}`)
