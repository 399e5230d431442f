import { CommanderError } from 'commander'
import { SiloMeshError } from '../base/model/errors.js'

/** What a shell script can rely on; the numbers are those of sysexits.h. */
export const ExitCode = {
  ok: 0,
  /** `demo` has found items lost or duplicated, servers that did not converge, or nothing to judge; `audit` a mismatch; `chaos` a defect; `stop` lost saves. */
  failed: 1,
  /** `chaos` can say neither that all is well nor that something is wrong. */
  unknown: 2,
  usage: 64,
  noNode: 69,
  defect: 70,
  tryAgain: 75,
  refused: 77,
  config: 78,
} as const

export const EXIT_CODE_HELP = `
Exit codes:
  0   done
  1   demo: items were lost or duplicated, the servers did not converge, or too little happened; audit: a mismatch;
      chaos: something is wrong; doctor: a warning; rollback: items were gone; stop: last saves were lost;
      backup: the saves are missing, or may not match the mesh
  2   doctor: a failure; chaos: the run shows too little for a verdict, or the scenario or history cannot be used
  64  usage: a wrong option or argument; nothing was done
  69  no node runs there
  70  a defect in silo-mesh itself
  75  try again: busy, still starting, disk full, a level not reached in time, no quorum, an audit that is
      not complete; or the outcome is unknown: look first, or repeat with the same id; up: a disposable server was retired
  77  refused: not enough items, in use, not found, already founded, permission denied, a server that the mesh refuses
  78  configuration: the config file, the key file or the data directory is wrong, or a package is not installed`

/** The fields of an error that determine the exit code, which errors reported by a running node have too. */
export interface Reported {
  readonly code: string
  readonly retryable: boolean
}

const CODES: Readonly<Record<string, number>> = {
  USAGE: ExitCode.usage,
  CHAOS_INPUT: ExitCode.unknown,
  INVALID_ARGUMENT: ExitCode.usage,
  NO_NODE: ExitCode.noNode,
  INVARIANT_VIOLATED: ExitCode.defect,
  DEFECT: ExitCode.defect,
  LEVEL_NOT_REACHED: ExitCode.tryAgain,
  // Not blindly retryable: check the outcome first, or repeat with the same id.
  OUTCOME_UNKNOWN: ExitCode.tryAgain,
  // Retryable, but waiting does not help until somebody deposits items.
  INSUFFICIENT_QUANTITY: ExitCode.refused,
  CONFIG_INVALID: ExitCode.config,
  DHT_ADDRESS_WRONG: ExitCode.config,
  BACKEND_REFUSED: ExitCode.config,
  BACKEND_LOGIN: ExitCode.config,
  BACKEND_PERMISSION: ExitCode.config,
  BACKEND_TLS: ExitCode.config,
  PACKAGE_MISSING: ExitCode.config,
  JOURNAL_DAMAGED: ExitCode.config,
  STORAGE_DAMAGED: ExitCode.config,
  JOURNAL_FORMAT_UNKNOWN: ExitCode.config,
}

export function exitCodeOf(error: unknown): number {
  if (error instanceof CommanderError) return error.exitCode === 0 ? ExitCode.ok : ExitCode.usage
  if (error instanceof SiloMeshError) return exitCodeOfReported(error)
  return ExitCode.defect
}

function exitCodeOfReported({ code, retryable }: Reported): number {
  return CODES[code] ?? (retryable ? ExitCode.tryAgain : ExitCode.refused)
}
