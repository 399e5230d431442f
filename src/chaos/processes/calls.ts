/** The parameters and the result of each method, by name. */
export type MethodTable = Readonly<Record<string, { readonly params: unknown; readonly result: unknown }>>

export type Handlers<Methods> = {
  readonly [Name in keyof Methods]: Methods[Name] extends { params: infer Params; result: infer Result }
    ? (params: Params) => Promise<Result>
    : never
}

export interface Caller<Methods extends MethodTable> {
  call<Name extends keyof Methods & string>(
    method: Name,
    params: Methods[Name]['params'],
  ): Promise<Methods[Name]['result']>
}
