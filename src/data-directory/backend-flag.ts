import { parametersOf } from '../base/model/database-url/parameters.js'
import { ConfigError } from '../base/model/errors.js'
import { UsageError } from '../base/model/program-errors.js'
import { type BackendSettings, hasPasswordIn, PASSWORD_VARIABLE } from '../node/config/backend-settings.js'
import { BACKEND_URL_EXAMPLES, backendTypeOf } from '../node/config/backend-types.js'

const HOW = `set the variable ${PASSWORD_VARIABLE}, or name a file in config.json: "password": { "file": "…" }`
/** Names of options that hold a secret, whatever the driver. */
const SECRET = /pass|secret|token|credential|^key$|privatekey/i

/** The backend that a URL means by how it begins. @throws UsageError; its message never repeats the URL */
export function parseBackend(url: string): BackendSettings {
  const type = backendTypeOf(url)
  if (type === undefined) throw new UsageError(`--backend: ${BACKEND_URL_EXAMPLES}`)
  if (hasPasswordIn(url) || parametersOf(url).some(({ key }) => /password|^pwd$/.test(key)))
    throw new UsageError(
      `--backend: a password in a flag shows in the process list. Leave it out, and ${HOW}`,
    )
  return { type, url }
}

/** A config.json is copied and shown to others, so no secret may be in it. @throws ConfigError */
export function refuseSecrets(where: string, { options, password, url = [] }: BackendSettings): void {
  const refuse = (key: string) => {
    throw new ConfigError(`${where}.${key}: no secret may be in this file: ${HOW}`)
  }
  if (typeof password === 'string') refuse('password')
  if ([url].flat().some((each) => typeof each === 'string' && hasPasswordIn(each))) refuse('url')
  const look = (value: unknown, place: string): void => {
    if (typeof value !== 'object' || value === null) return
    for (const [name, item] of Object.entries(value)) {
      if (typeof item === 'string' && SECRET.test(name)) refuse(`${place}.${name}`)
      look(item, `${place}.${name}`)
    }
  }
  look(options, 'options')
}
