import { FrameError } from '../model/errors.js'

/** Returns undefined if `read` meets bytes that it cannot decode, such as a value that a later version wrote. */
export function ifReadable<Value>(read: () => Value): Value | undefined {
  try {
    return read()
  } catch (error) {
    if (error instanceof FrameError) return undefined
    throw error
  }
}
