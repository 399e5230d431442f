/** A variable of the process's environment; undefined when it is not set, or empty. */
export function variable(name: string): string | undefined {
  return process.env[name] || undefined
}

export function allVariables(): Readonly<Record<string, string | undefined>> {
  return process.env
}
