import type { JSX } from 'preact'
import { link } from './address.js'
import type { Given, Polled } from './api.js'
import type { Sample } from './overview.js'
import { Message, time } from './parts.js'

const VERDICTS = { healthy: 'Healthy', warning: 'Warning', failure: 'Failure' }

interface Seen {
  readonly polled: Polled<Given<'overview'>>
  /** The latest answer, which outlasts a request that fails. */
  readonly latest: Sample | undefined
}

export function headlineOf({ latest, polled: { answer, isSilent, problem } }: Seen): string {
  if (answer) return VERDICTS[answer.verdict]
  if (isSilent && latest) return `${latest.overview.server_id} does not answer`
  return problem ? 'No data' : 'Loading…'
}

export function Verdict(props: Seen & { readonly isBrief: boolean }): JSX.Element {
  const { isBrief, latest } = props
  const { answer, isSilent, problem } = props.polled
  const shown = answer?.findings.slice(0, isBrief ? 1 : undefined) ?? []
  const more = (answer?.findings.length ?? 0) - shown.length
  return (
    <section id="verdict" class={`wide ${answer?.verdict ?? (problem ? 'failure' : 'dim')}`}>
      <h2 aria-live="polite">{headlineOf(props)}</h2>
      <ul>
        {problem && (
          <li>
            {isSilent && latest ? (
              `Its last answer came at ${time(latest.wallMs)}. This page keeps trying, and any other server's page shows the mesh.`
            ) : (
              <Message text={problem} />
            )}
          </li>
        )}
        {shown.map(({ found_on: foundOn = [], message, remedy, severity }) => (
          <li key={`${foundOn[0]} ${message}`}>
            {foundOn.length > 0 && foundOn[0] !== answer?.server_id && `On ${foundOn[0]}: `}
            <strong class={severity}>
              <Message text={message} />.
            </strong>{' '}
            {!isBrief && (
              <span class="dim">
                <Message text={remedy} />
              </span>
            )}
          </li>
        ))}
        {more > 0 && (
          <li>
            <a href={link({ view: 'overview' })}>
              {more} more {more === 1 ? 'finding' : 'findings'}
            </a>
          </li>
        )}
      </ul>
    </section>
  )
}
