import fs from 'node:fs'

/** The group may have access: that is how container platforms hand a secret to a process. */
const OTHERS_READ_OR_WRITE = 0o006
/** File systems without modes show this for every file, and `chmod` does not change it. */
const EXECUTABLE_BY_ALL = 0o111

/** Whether every user of this machine may open the file. False where there are no such modes, or no such file. */
export function isOpenToOthers(path: string): boolean {
  if (process.platform === 'win32') return false
  const mode = fs.statSync(path, { throwIfNoEntry: false })?.mode ?? 0
  if ((mode & OTHERS_READ_OR_WRITE) === 0) return false
  return (mode & EXECUTABLE_BY_ALL) !== EXECUTABLE_BY_ALL || keepsModes(path)
}

function keepsModes(path: string): boolean {
  const probe = `${path}.${process.pid}.mode`
  try {
    fs.writeFileSync(probe, '', { mode: 0o600 })
    const { mode } = fs.statSync(probe)
    fs.rmSync(probe)
    return (mode & OTHERS_READ_OR_WRITE) === 0
  } catch {
    return true
  }
}
