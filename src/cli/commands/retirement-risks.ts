import { ReportedError } from '../../admin/problem.js'
import type { Given } from '../../admin/routes.js'
import { OverloadedError } from '../../base/model/errors.js'
import { firstFew } from '../../base/util/first-few.js'
import { isOlderVersion } from '../../base/util/older-version.js'
import { REASONS } from '../../mesh/gossip/core/membership.js'
import type { CommandContext } from '../../terminal/context.js'
import { plain } from '../../terminal/visible.js'
import { askAll, type CommonOptions } from './common.js'

/** From this release on, the mesh corrects the unsaved moves of a retired server when their saves are next loaded. */
const CORRECTS_SINCE_VERSION = '1.0.0'

type Member = Given<'members'>

/** How retiring these servers may double or lose items. Ask before the retirement, after which nobody lists their worlds. */
export async function risksOfRetiring(
  context: CommandContext,
  options: CommonOptions,
  servers: readonly string[],
  command: 'remove' | 'retire',
): Promise<string[]> {
  const asked = { ...options, json: false }
  const listed = await askAll(context, asked, 'members', {}).catch(causeOf)
  if (typeof listed === 'string')
    return [`items may be doubled or lost, which was not checked because ${listed}`]
  // An observer has neither writes nor saves.
  const members = listed.filter(
    (member) => member.role !== 'observer' && (member.status !== 'left' || isStopped(member)),
  )
  // The server refuses to remove itself, and to retire one that runs.
  const going = members.filter(
    (member) => servers.includes(member.server_id) && !member.self && (command === 'remove' || !runs(member)),
  )
  const staying = members.filter((member) => !servers.includes(member.server_id))
  const risks = [
    await riskToWorlds(context, asked, servers),
    riskOfRunning(going),
    riskOfSilent(going),
    riskOfSecondDisk(going, listed),
    riskToOlderSaves(going),
    riskOfOlderLoaders(going, staying),
  ]
  return risks.filter((risk) => risk !== undefined)
}

/** The status 'left' also covers a server that has only stopped, and is still a member. */
export function isStopped({ reason, status }: Pick<Member, 'reason' | 'status'>): boolean {
  return status === 'left' && reason.startsWith(REASONS.left)
}

const runs = ({ status }: Member) => status === 'alive' || status === 'suspect'
const isOlder = ({ version }: Member) => isOlderVersion(version, CORRECTS_SINCE_VERSION)
const namesOf = (members: readonly Member[]) => plain(firstFew(members.map(({ server_id }) => server_id)))

function riskOfRunning(going: readonly Member[]): string | undefined {
  const running = going.filter(runs)
  if (running.length === 0) return undefined
  return `a running server loses the writes that it has yet to pass on, although its players' saves may have them, so items may be doubled or lost on ${namesOf(running)}. Stop it first if you can.`
}

/** A server that is frozen or cut off looks just like a dead one, or like one that has not been heard since the asked server started. */
function mayPlayOn({
  may_lack_disk: isUnaccounted = false,
  may_play_on: mayRun = true,
  status,
}: Member): boolean {
  return status === 'dead' ? mayRun : status === 'unknown' && isUnaccounted
}

function riskOfSilent(going: readonly Member[]): string | undefined {
  const silent = going.filter(mayPlayOn)
  if (silent.length === 0) return undefined
  return `nothing shows that the process of ${namesOf(silent)} has ended. A server that is only frozen or cut off goes on handing out the items that its heirs get, which doubles them. Make sure that it no longer runs.`
}

/** A server that has stopped cleanly has passed its writes on. */
function riskOfSecondDisk(going: readonly Member[], all: readonly Member[]): string | undefined {
  const missing = all.filter((member) => member.may_lack_disk && !isStopped(member))
  if (missing.length < 2 || !missing.some((member) => going.includes(member))) return undefined
  return `the disks of ${namesOf(missing)} may be missing together. If only they knew that some items were handed out, those can be taken again. First start each of these servers that still has its data directory.`
}

/** Even a clean stop may have been without some last saves, which only that server knows. */
function riskToOlderSaves(going: readonly Member[]): string | undefined {
  const older = going.filter(isOlder)
  if (older.length === 0) return undefined
  return `a server before ${CORRECTS_SINCE_VERSION} takes the record of its unsaved moves with it, so any such moves on ${namesOf(older)} stay doubled or lost. If you still have its data directory, start it and run \`silo-mesh leave\` there.`
}

function riskOfOlderLoaders(going: readonly Member[], staying: readonly Member[]): string | undefined {
  const unsaved = going.filter((member) => !isOlder(member) && !isStopped(member))
  const older = staying.filter(isOlder)
  if (unsaved.length === 0 || older.length === 0) return undefined
  return `the unsaved moves of ${namesOf(unsaved)} stay doubled or lost if a server before ${CORRECTS_SINCE_VERSION} loads their saves. Upgrade ${namesOf(older)} first.`
}

/** A server that cannot list its members or worlds may still be able to retire others, so that is a risk and no error. */
function causeOf(error: unknown): string {
  if (!(error instanceof OverloadedError || error instanceof ReportedError)) throw error
  return error.message
}

async function riskToWorlds(
  context: CommandContext,
  options: CommonOptions,
  servers: readonly string[],
): Promise<string | undefined> {
  const worlds = await askAll(context, options, 'worlds', {}).catch(causeOf)
  if (typeof worlds === 'string')
    return `a world may lose its last host, which was not checked because ${worlds}`
  const isRetired = (host: string) => servers.includes(host)
  const lost = worlds.filter(
    ({ hosts, lasting_hosts }) => hosts.some(isRetired) && lasting_hosts.every(isRetired),
  )
  const outdated = riskOfOutdatedHosts(
    worlds.filter((world) => !lost.includes(world)),
    isRetired,
  )
  if (lost.length === 0) return outdated
  const names = plain(lost.map(({ world }) => world).join(', '))
  const loss = lost.every(({ hosts }) => hosts.every(isRetired))
    ? `no other server hosts ${names}, so this retirement would lose the items there`
    : `no other lasting server hosts ${names}, so the items there would be lost with this retirement or with the remaining hosts. Run \`silo-mesh world add <world>\` on a lasting server while one of those runs`
  return `${loss}. Keep the data directories of the former hosts. One that starts again writes those items into a file for \`silo-mesh storage import <file>\`.${outdated ? ` Besides, ${outdated}` : ''}`
}

function riskOfOutdatedHosts(
  worlds: readonly Given<'worlds'>[],
  isRetired: (host: string) => boolean,
): string | undefined {
  const risks = worlds.flatMap(({ doubtful_hosts: doubtful = [], lasting_hosts: lasting, world }) => {
    const remaining = lasting.filter((host) => !isRetired(host))
    const isAtRisk = remaining.length < lasting.length && remaining.every((host) => doubtful.includes(host))
    return isAtRisk ? `${plain(world)} (${remaining.join(', ')})` : []
  })
  if (risks.length === 0) return undefined
  return `the remaining hosts of these worlds are away, or have not received them: ${risks.join('; ')}. Whatever they lack is lost with this retirement, so start the server once more if you can, and keep its data directory.`
}
