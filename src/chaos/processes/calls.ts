/** The messages between the harness and its child processes, over Node's IPC channel. */

/** The parameters and the result of each method, by name. */
export type MethodTable = Readonly<Record<string, { readonly params: unknown; readonly result: unknown }>>

export interface Call {
  readonly id: number
  readonly method: string
  readonly params: unknown
}

export type Answer<News> =
  | { readonly id: number; readonly result: unknown }
  | { readonly id: number; readonly error: string }
  /** A notification, which answers no call. */
  | { readonly news: News }

export type Handlers<Methods> = {
  readonly [Name in keyof Methods]: Methods[Name] extends { params: infer Params; result: infer Result }
    ? (params: Params) => Promise<Result>
    : never
}
