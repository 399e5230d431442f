import { createHash } from 'node:crypto'
import fs from 'node:fs'
import { tmpdir, uptime, userInfo } from 'node:os'
import { join } from 'node:path'
import { MAX_MACHINE_MEMORY_BYTES, type MachineMemory } from '../base/ports/environment.js'
import { BOOT_ID_FILE } from './machine-name.js'

const OWNER_ONLY = 0o700
const CONTENTS_LENGTH = 2 * MAX_MACHINE_MEMORY_BYTES + 64
/** Files that one process keeps open. Beyond that the one that was opened first is closed. */
const MAX_OPEN_FILES = 16

/**
 * Implements `MachineMemory` with small, unsynced files in the system's temporary directory. They outlive the
 * process, and carry the boot id so that they are ignored after a reboot. On any error nothing is remembered.
 */
export function createRealMachineMemory(directory = ownDirectory()): MachineMemory {
  const paths = new Map<string, string>()
  const pathOf = (name: string) => {
    let path = paths.get(name)
    if (path !== undefined) return path
    path = join(directory, createHash('sha256').update(name).digest('hex').slice(0, 32))
    if (paths.size >= MAX_OPEN_FILES) paths.clear()
    paths.set(name, path)
    return path
  }
  return {
    read: (name) => ignoring(() => read(pathOf(name))),
    write: (name, bytes) => {
      ignoring(() => write(directory, pathOf(name), bytes))
    },
    forget: (name) => {
      ignoring(() => close(pathOf(name)))
      ignoring(() => fs.rmSync(pathOf(name), { force: true }))
    },
  }
}

function read(path: string): Uint8Array | undefined {
  const [boot, hex = ''] = fs.readFileSync(path, 'latin1').split('\n')
  return boot === bootId() ? Uint8Array.from(Buffer.from(hex, 'hex')) : undefined
}

/**
 * One write of one length: a process that is killed leaves the former contents or the new ones. The file stays open,
 * since members of the Raft group write with every entry.
 */
function write(directory: string, path: string, bytes: Uint8Array): void {
  const text = `${bootId()}\n${Buffer.from(bytes).toString('hex')}\n`
  const file = openFiles.get(path) ?? open(directory, path)
  fs.writeSync(file, text.padEnd(CONTENTS_LENGTH), 0, 'latin1')
}

/** Of this process, by path, in the order in which they were opened. */
const openFiles = new Map<string, number>()

function open(directory: string, path: string): number {
  for (const [other] of openFiles) if (openFiles.size >= MAX_OPEN_FILES) close(other)
  let file: number
  try {
    file = fs.openSync(path, 'r+')
  } catch {
    fs.mkdirSync(directory, { recursive: true, mode: OWNER_ONLY })
    file = fs.openSync(path, 'w', 0o600)
  }
  openFiles.set(path, file)
  return file
}

function close(path: string): void {
  const file = openFiles.get(path)
  openFiles.delete(path)
  if (file !== undefined) fs.closeSync(file)
}

let boot: string | undefined

/** Differs between two starts of a machine. Where the system has no such id: the minute of its start. */
function bootId(): string {
  boot ??= ignoring(() => fs.readFileSync(BOOT_ID_FILE, 'latin1').trim()) ?? minuteOfStart()
  return boot
}

function minuteOfStart(): string {
  return `started ${Math.round((Date.now() / 1000 - uptime()) / 60)}`
}

function ownDirectory(): string {
  return join(tmpdir(), `silo-mesh-${ignoring(() => userInfo().username) ?? 'user'}`)
}

function ignoring<T>(action: () => T): T | undefined {
  try {
    return action()
  } catch {
    return undefined
  }
}
