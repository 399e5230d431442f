import fc from 'fast-check'

/**
 * Seeds every property test that names no seed of its own, so that a run can be repeated. The test runner loads this
 * module into every process, and passes its option `--seed` in the variable.
 */
fc.configureGlobal({ seed: Number(process.env.SILO_TEST_SEED ?? 1) })

// Forked children have no property tests, and start sooner without fast-check.
process.execArgv = process.execArgv.filter((word) => word !== `--import=${import.meta.url}`)
