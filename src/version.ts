/** The version of this package; a test holds it against package.json. */
export const VERSION = '0.2.0'
