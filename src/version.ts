/** The version of this package; a test holds it against package.json. */
export const VERSION = '1.1.0'

/** The release before this one, which is the oldest that shares a mesh with it. */
export const OLDEST_PEER_VERSION = '1.0.0'
