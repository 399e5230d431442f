/** The runner's option `--seed`. The gate leaves it at 1, and the long run draws it. */
export const RUN_SEED = Number(process.env.SILO_TEST_SEED ?? 1)
