/** Options of `preload`. */
export interface PreloadOptions {
  /** Ends the preload, as when the storage's window closes. Without it, the preload lasts half a minute. */
  readonly signal?: AbortSignal
}

/** Ignores whatever else it is given, because a program may have made `preload` the listener of an event. */
export function signalOf(options: PreloadOptions | undefined): AbortSignal | undefined {
  return options?.signal instanceof AbortSignal ? options.signal : undefined
}
