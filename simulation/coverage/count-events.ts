import { MessageType } from '../../src/base/codec/message-type.js'
import type { Run } from '../run/run.js'
import { EXPECTED, type NameIn } from './expected.js'

type Branch = NameIn<'branch'>

const LINK_MESSAGES = new Map(
  (Object.keys(EXPECTED.link) as NameIn<'link'>[]).map((name) => [MessageType[name] as number, name]),
)

const DECISIONS: Readonly<Record<string, Branch>> = {
  confirmed: 'withdrawalConfirmed',
  compensated: 'withdrawalCompensated',
  parked: 'withdrawalParked',
  kept: 'withdrawalKept',
}

const REFUSALS: Readonly<Record<string, Branch>> = {
  'vote-response': 'voteRefused',
  'pre-vote-response': 'preVoteRefused',
  'append-response': 'appendRefused',
}

/** Counts what the nodes of a run report. */
export function countEvents({ coverage, probes }: Run): void {
  const branch = (name: Branch | undefined) => name && coverage.count('branch', name)
  for (const name of Object.keys(EXPECTED.event) as NameIn<'event'>[])
    probes.on(name, () => coverage.count('event', name))
  const countMessage = ({ type }: { readonly type: number }) => {
    const name = LINK_MESSAGES.get(type)
    if (name) coverage.count('link', name)
  }
  probes.on('messageReceived', countMessage)
  probes.on('routedReceived', countMessage)
  probes.on('raftMessageSent', ({ refuses, type }) => {
    coverage.count('raft', type as NameIn<'raft'>)
    if (refuses) branch(REFUSALS[type])
  })
  probes.on('rightsAnswered', ({ granted }) => branch(granted > 0 ? undefined : 'rightsRefused'))
  probes.on('withdrawalDecided', ({ after }) => branch(DECISIONS[after]))
}
