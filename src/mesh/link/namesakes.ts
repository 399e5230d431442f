/** The refusal of a second process of one name. Released peers know no further reason, so its text has to say all. */
import { type Hello, MAX_DETAIL_LENGTH, MAX_FEATURE_LENGTH, type Refusal } from './hello.js'

/** Begins the refusal of a name whose holder has just shown that it is running. */
const HOLDER_RUNS = 'another running server has the name'

/** Begins the feature by which a hello names its process. */
const PROCESS_FEATURE = 'process:'

export interface Claimant extends Pick<Hello, 'instanceId'> {
  readonly features: Iterable<string>
  readonly remoteAddress?: string
}

export function processFeature(processName: string): string {
  return (PROCESS_FEATURE + processName.replace(/[^ -~]/g, '?')).slice(0, MAX_FEATURE_LENGTH)
}

/** The `ending` survives however long the names are, because the refused server reads it. */
export function refuseNamesake(name: string, holder: Claimant, second: Claimant, ending = ''): Refusal {
  const text = `${HOLDER_RUNS} '${name}': ${describeProcess(holder)}. The second is ${describeProcess(second)}`
  return { reason: 'name-in-use', detail: text.slice(0, MAX_DETAIL_LENGTH - ending.length) + ending }
}

export function isHolderRunning({ detail }: Pick<Refusal, 'detail'>): boolean {
  return detail.startsWith(HOLDER_RUNS)
}

/** A cloned machine has its original's host name, so this adds the IP address if the transport has one. */
export function describeProcess({ features, instanceId, remoteAddress = '' }: Claimant): string {
  const named = [...features].find((feature) => feature.startsWith(PROCESS_FEATURE))
  const process = named?.slice(PROCESS_FEATURE.length) ?? `instance ${instanceId.slice(0, 8)}`
  const host = /([^/@]+):\d+\/?$/.exec(remoteAddress)?.[1]
  return host ? `${process} (${host})` : process
}
