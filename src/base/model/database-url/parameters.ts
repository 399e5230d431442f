/**
 * Edits the parameters of a URL as text. `URL` refuses some that the drivers take, such as one with a user and no host, and it would
 * encode the rest anew, which can change a password.
 */

export interface Parameter {
  readonly name: string
  /** The name in lower case and without separators, since clients write `ssl-mode`, `sslMode` and `ssl_mode`. */
  readonly key: string
  readonly value: string
}

/** Also finds those after a `;`, a `#` or a second `?`. A driver overlooks them, but they may demand TLS. */
export function parametersOf(url: string): Parameter[] {
  return split(url)
    .query.split(/&|[?;#](?=[\w-]+=)/)
    .flatMap(parse)
}

export function withoutParameters(url: string, isRemoved: (parameter: Parameter) => boolean): string {
  const { base, query } = split(url)
  const kept = query.split('&').filter((text) => text !== '' && !parse(text).some(isRemoved))
  return kept.length === 0 ? base : `${base}?${kept.join('&')}`
}

/** Replaces a parameter. It comes first, where no stray `#` can hide it. */
export function withParameter(url: string, name: string, value: string): string {
  const { base, query } = split(withoutParameters(url, (parameter) => parameter.name === name))
  return `${base}?${name}=${encodeURIComponent(value)}${query && `&${query}`}`
}

function split(url: string): { base: string; query: string } {
  const at = url.indexOf('?')
  return at < 0 ? { base: url, query: '' } : { base: url.slice(0, at), query: url.slice(at + 1) }
}

function parse(text: string): Parameter[] {
  return [...new URLSearchParams(text)].map(([name, value]) => ({
    name,
    key: name.toLowerCase().replace(/[-_]/g, ''),
    value,
  }))
}
