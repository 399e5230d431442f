/** What an operator can do next, for errors whose message does not say it. */
const ADVICE: Readonly<Record<string, string>> = {
  NO_QUORUM:
    'Nothing has changed. `silo-mesh members` shows who is missing; deposits and withdrawals go on meanwhile. ' +
    'If a majority of the voters is gone for good: `silo-mesh raft recover --help`.',
  READ_LEVEL_NOT_REACHED:
    'This command needs answers from other servers. Start or reconnect those that `silo-mesh members` does not show as alive, and repeat it.',
  OUTCOME_UNKNOWN:
    'The operation may have happened, or may still happen. Check with `silo-mesh anchor list` or `silo-mesh transfer list`, or repeat a create with ' +
    '--id and the id above: it takes effect once.',
  ADDRESS_IN_USE:
    'If the port is taken, stop the program that has it (`ss -ltnp` names it) or choose another one: `listen` and ' +
    '`http` in config.json, or SILO_MESH_LISTEN and --http for one start. The host must be an address of this machine.',
  INSUFFICIENT_RIGHTS:
    'Nothing was taken. Repeat when the servers that hold the rights are linked, or use --mode optimistic.',
}

export function adviceFor(error: unknown): string | undefined {
  const { code } = error instanceof Error ? (error as { code?: unknown }) : {}
  return typeof code === 'string' && Object.hasOwn(ADVICE, code) ? ADVICE[code] : undefined
}
