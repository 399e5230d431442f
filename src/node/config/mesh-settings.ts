import * as v from 'valibot'
import { contentHash } from '../../base/util/content-hash.js'
import { itemSettings } from '../../items/storage/amounts.js'
import type { MemberRecord } from '../../mesh/membership/members.js'
import type { MeshNodeOptions } from './config.js'
import { NODE_OPTIONS } from './node-options.js'
import { snakeCase } from './option-table.js'

export const MESH_SETTINGS = ['itemNamespace', 'itemScales', 'tiersAbove', 'runTransfers'] as const
type Name = (typeof MESH_SETTINGS)[number]

/** The options that must be equal on all servers. Those that have their default value are omitted. */
export type MeshSettings = Pick<MeshNodeOptions, Name>

/** A member record holds a longer value as its hash. */
const MAX_SHOWN_LENGTH = 200

/** An option on which the servers disagree, with each value and the servers that have it, the most common first. */
export interface SettingSkew {
  readonly name: Name
  readonly values: readonly { readonly value: string; readonly servers: readonly string[] }[]
}

/** Equal settings give equal JSON, however their item ids were spelt or ordered. */
function meshSettingsOf(config: Required<MeshSettings>): MeshSettings {
  const scales = [...itemSettings(config.itemNamespace, config.itemScales).itemScales]
  const itemScales = Object.fromEntries(scales.sort(([left], [right]) => (left < right ? -1 : 1)))
  const values = { ...config, itemScales }
  const changed = MESH_SETTINGS.filter((name) => shown(values[name]) !== shown(NODE_OPTIONS[name].default))
  return Object.fromEntries(changed.map((name) => [name, values[name]]))
}

/** The settings for a server that joins, or undefined if all have their default. */
export function meshSettingsJson(config: Required<MeshSettings>): string | undefined {
  const json = JSON.stringify(meshSettingsOf(config))
  return json === '{}' ? undefined : json
}

/** Reads settings that another server has sent. It skips what this version does not know or would refuse. */
export function readMeshSettings(json: string | undefined): MeshSettings {
  const given = parseObject(json)
  const valid = MESH_SETTINGS.filter((name) => v.is(NODE_OPTIONS[name].schema, given[name]))
  return Object.fromEntries(valid.map((name) => [name, given[name]]))
}

/** The settings as a member record publishes them, or undefined if all have their default. */
export function summarizeSettings(config: Required<MeshSettings>): string | undefined {
  const entries = Object.entries(meshSettingsOf(config)).map(([name, value]) => [name, shown(value)])
  return entries.length === 0 ? undefined : JSON.stringify(Object.fromEntries(entries))
}

/** Compares the members' records. */
export function findSettingSkews(members: ReadonlyMap<string, MemberRecord>): SettingSkew[] {
  const summaries = [...members].map(([server, { settings }]) => ({ server, summary: parseObject(settings) }))
  return MESH_SETTINGS.flatMap((name) => {
    const serversByValue = new Map<string, string[]>()
    for (const { server, summary } of summaries) {
      const value = String(summary[name] ?? shown(NODE_OPTIONS[name].default))
      serversByValue.set(value, [...(serversByValue.get(value) ?? []), server].sort())
    }
    const values = [...serversByValue]
      .map(([value, servers]) => ({ value, servers }))
      .sort(
        (left, right) => right.servers.length - left.servers.length || (left.value < right.value ? -1 : 1),
      )
    return values.length > 1 ? [{ name, values }] : []
  })
}

export function describeSkew({ name, values }: SettingSkew): string {
  const each = values.map(({ servers, value }) => `${value} on ${servers.join(', ')}`)
  return `${snakeCase(name)} must be equal on all servers, but is ${each.join('; ')}`
}

function shown(value: unknown): string {
  const json = JSON.stringify(value)
  return json.length <= MAX_SHOWN_LENGTH
    ? json
    : `a long value with the hash ${contentHash(json).slice(0, 8)}`
}

function parseObject(json: string | undefined): Record<string, unknown> {
  const parsed = v.safeParse(v.pipe(v.string(), v.parseJson(), v.record(v.string(), v.unknown())), json)
  return parsed.success ? parsed.output : {}
}
