/** What `JSON.stringify` makes of a value that may hold bigints: these become decimal strings. */
export function toJsonValue(value: unknown): unknown {
  if (typeof value === 'bigint') return value.toString()
  if (Array.isArray(value)) return value.map(toJsonValue)
  if (typeof value !== 'object' || value === null || 'toJSON' in value) return value
  if (Object.getPrototypeOf(value) !== Object.prototype) return value
  return Object.fromEntries(Object.entries(value).map(([name, field]) => [name, toJsonValue(field)]))
}

/** A plain object for every purpose but one: JSON shows its quantities as decimal strings instead of throwing. */
const JSON_SAFE: object = Object.create(Object.prototype, {
  constructor: { value: Object },
  toJSON: {
    value(this: object) {
      return Object.fromEntries(Object.entries(this).map(([name, field]) => [name, toJsonValue(field)]))
    },
  },
})

/**
 * Makes an object that is handed to the application safe for JSON and loggers. Its own fields are unchanged; `toJSON` is
 * inherited, so it shows neither in loops nor in comparisons of fields.
 */
export function jsonSafe<T extends object>(value: T): T {
  return Object.setPrototypeOf(value, JSON_SAFE)
}

/** A shallow copy that is safe for JSON. It is several times faster than changing the prototype of a copy. */
export function copyJsonSafe<T extends object>(value: T): T {
  return Object.assign(Object.create(JSON_SAFE), value)
}
