import * as v from 'valibot'
import { VERSION } from '../version.js'
import { ControlProtocolError } from './errors.js'
import { exchange, type ResponseLine } from './exchange.js'
import { problemSchema, ReportedError } from './problem.js'
import { type ClientInput, encodeInput, type Output, type Route, type RouteTable } from './route.js'

/** A running server answers in milliseconds, and one that is replaying a large journal within this time. */
const ANSWER_TIMEOUT_MS = 10_000

type NameOf<Table extends RouteTable, Streams extends boolean> = {
  [Name in keyof Table & string]: Table[Name]['streams'] extends Streams ? Name : never
}[keyof Table & string]

export type CallName<Table extends RouteTable> = NameOf<Table, false>
export type StreamName<Table extends RouteTable> = NameOf<Table, true>

interface Limits {
  /** For the response, and between two parts of it. */
  readonly timeoutMs?: number
  readonly signal?: AbortSignal
}

/** Asks the running server of a data directory; each request has a connection of its own. */
export class ControlClient<Table extends RouteTable> {
  constructor(
    private readonly routes: Table,
    private readonly dataDir: string,
    /** Transforms every answer before the caller sees it. */
    private readonly present = <Value>(answer: Value): Value => answer,
  ) {}

  /**
   * Makes one request. `extraMs` extends the default timeout for a slow operation.
   * @throws ReportedError for an error that the server reports, NoNodeError, ControlProtocolError, or
   * OverloadedError on timeout
   */
  async call<Name extends CallName<Table>>(
    name: Name,
    input: ClientInput<Table[Name]>,
    extraMs = 0,
  ): Promise<Output<Table[Name]>> {
    for await (const output of this.outputs(name, input, { timeoutMs: ANSWER_TIMEOUT_MS + extraMs }))
      return output
    throw new ControlProtocolError('the running server gave an empty answer')
  }

  /** Lines until the server ends the stream. @throws as `call`; OverloadedError also between two lines */
  stream<Name extends StreamName<Table>>(
    name: Name,
    input: ClientInput<Table[Name]>,
  ): AsyncGenerator<Output<Table[Name]>> {
    return this.outputs(name, input, { timeoutMs: ANSWER_TIMEOUT_MS })
  }

  /** Like `stream`, but without a timeout. It ends without an error when `signal` fires. */
  async *follow<Name extends StreamName<Table>>(
    name: Name,
    input: ClientInput<Table[Name]>,
    signal: AbortSignal,
  ): AsyncGenerator<Output<Table[Name]>> {
    try {
      yield* this.outputs(name, input, { signal })
    } catch (error) {
      if (!signal.aborted) throw error
    }
  }

  private async *outputs<Name extends keyof Table>(
    name: Name,
    input: ClientInput<Table[Name]>,
    limits: Limits,
  ): AsyncGenerator<Output<Table[Name]>> {
    const route: Route = this.routes[name]!
    const request = { method: route.method, ...encodeInput(route, input), ...limits }
    for await (const line of exchange(this.dataDir, request))
      yield this.present(read(route, line)) as Output<Table[Name]>
  }
}

const lastLine = v.object({ problem: problemSchema })

/** @throws ReportedError when the server reports a problem, ControlProtocolError */
function read({ output }: Route, { status, text }: ResponseLine): unknown {
  const value = parse(text)
  if (status !== 200) throw new ReportedError(understand(problemSchema, value))
  if (v.is(lastLine, value)) throw new ReportedError(value.problem)
  return understand(output, value)
}

function parse(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch (error) {
    throw notUnderstood((error as Error).message)
  }
}

function understand<Schema extends v.GenericSchema>(schema: Schema, value: unknown): v.InferOutput<Schema> {
  const result = v.safeParse(schema, value)
  if (result.success) return result.output
  const [issue] = result.issues
  throw notUnderstood(`${issue.path?.map(({ key }) => String(key)).join('.') ?? 'answer'}: ${issue.message}`)
}

function notUnderstood(detail: string): ControlProtocolError {
  return new ControlProtocolError(
    `silo-mesh ${VERSION} does not understand the running server, which is older or newer: ${detail}`,
  )
}
