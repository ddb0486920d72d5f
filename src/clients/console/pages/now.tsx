import { hostPort, withoutScheme } from 'dmq-wire/base/node-address'
import { printable } from 'dmq-wire/base/printable'
import { requestOf } from 'dmq-wire/rest/request'
import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import type { Overview, RankedFinding } from '../../../shared/protocol/rest/overview-schemas.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { useOverview } from '../api/feed.ts'
import { useRead } from '../api/use-read.ts'
import { Mark, Time, useTitle } from '../parts/basics.tsx'
import { Charts } from '../parts/charts.tsx'
import { Finding } from '../parts/findings.tsx'
import { Table } from '../parts/table.tsx'
import { href } from '../state/route.ts'
import { some } from '../text/numbers.ts'
import { BrokerMark, diskText } from './brokers/broker-table.tsx'
import { happenings } from './past/happenings.ts'
import { MemberMark, roleOf } from './quorum.tsx'
import { Servers } from './servers.tsx'

const FINDINGS_SHOWN = 5
const CHANGES_SHOWN = 10
/** A client learns of the other brokers from the first that answers. */
const BOOTSTRAP_SHOWN = 3
/** Only the time line shows these. */
const ROUTINE = ['AllocateProducerIdsCommand', 'ChangeTokensCommand', 'NoteDeletionCommand']

/** The first page: whether everything is served; if not, what, since when, why, and what to do. */
export function NowPage(): VNode | null {
  const overview = useOverview()
  const [showsAll, setShowsAll] = useState(false)
  useTitle((overview?.cluster ?? overview)?.verdict ?? 'Now')
  if (overview === null) return null
  const { cluster: { state, verdict, since } = overview, topics, partitions, brokers } = overview
  const dead = overview.findings.filter(({ code }) => code === 'JOBS_DEAD')
  const findings = overview.findings.filter(one => !dead.includes(one))
  const hidden = showsAll ? 0 : findings.length - FINDINGS_SHOWN
  return (
    <>
      <div class={`verdict ${state}`}>
        <h1>
          {printable(verdict)}{' '}
          {since !== null && (
            <span class="since">
              since <Time at={since} />
            </span>
          )}
        </h1>
        <p class="faint">
          {some(topics, 'topic')} · {some(partitions.total, 'partition')} · {some(brokers.length, 'broker')} ·
          as metadata node {overview.nodeId} sees it
        </p>
        <KafkaAddresses overview={overview} />
      </div>
      <div class="columns">
        <div>
          {findings.length > 0 && (
            <ul class="findings" aria-label="Findings">
              {findings.slice(0, showsAll ? undefined : FINDINGS_SHOWN).map(finding => (
                <li key={`${finding.code} ${finding.about.name}`}>
                  <Finding finding={finding}>
                    <Mark look={finding.state} />
                  </Finding>
                  <Subject {...finding.about} />
                </li>
              ))}
            </ul>
          )}
          {hidden > 0 && (
            <button type="button" onClick={() => setShowsAll(true)}>
              Show {hidden} more
            </button>
          )}
          {dead.length > 0 && (
            <>
              <h2>In your applications</h2>
              <ul class="findings" aria-label="Dead jobs">
                {dead.map(finding => (
                  <li key={finding.about.name}>
                    <Finding finding={finding} />
                    <Subject {...finding.about} />
                  </li>
                ))}
              </ul>
            </>
          )}
          <Charts of={{}} titles={{ rate: 'Records written', readRate: 'Read', bytes: 'On the disks' }} />
          {overview.servers !== undefined && <Servers view={overview.servers} />}
          <h2>Nodes</h2>
          <Nodes overview={overview} />
        </div>
        <Changes overview={overview} />
      </div>
    </>
  )
}

/** Shows what clients take for `bootstrap.servers`, for each listener. */
function KafkaAddresses({ overview: { brokers } }: { readonly overview: Overview }): VNode {
  const byName = Map.groupBy(
    brokers.flatMap(({ listeners }) => listeners),
    ({ name }) => name,
  )
  return (
    <>
      {Array.from(byName, ([name, listeners]) => (
        <p key={name} class="faint">
          Kafka clients{byName.size > 1 && ` (${printable(name)})`}:{' '}
          <code>
            {printable(
              listeners
                .slice(0, BOOTSTRAP_SHOWN)
                .map(({ host, port }) => hostPort(host, port))
                .join(','),
            )}
          </code>
        </p>
      ))}
    </>
  )
}

function Subject({ kind, name: first, names }: RankedFinding['about']): VNode {
  const name = names === undefined ? first : undefined
  const path =
    kind === 'quorum'
      ? [kind]
      : [`${kind}s`, ...(name === undefined ? [] : [name]), ...(kind === 'topic' ? ['partitions'] : [])]
  return (
    <a class="button" href={href(path)}>
      Open {name === undefined ? `the ${path[0]}` : `${kind} ${printable(name)}`}
    </a>
  )
}

function Nodes({ overview: { quorum, brokers } }: { readonly overview: Overview }): VNode {
  const rows = [
    ...quorum.members.map(member => ({
      name: `Metadata ${member.id}`,
      path: ['quorum'],
      mark: <MemberMark member={member} quorum={quorum} />,
      role: roleOf(member, quorum),
      address: member.url && withoutScheme(member.url),
    })),
    ...brokers.map(broker => ({
      name: `Broker ${broker.brokerId}`,
      path: ['brokers', broker.brokerId],
      mark: <BrokerMark broker={broker} />,
      role: `leads ${broker.leaders} of ${some(broker.replicas, 'replica')} · disk ${diskText(broker)}`,
      address: `${broker.host}:${broker.port}`,
    })),
  ]
  return (
    <Table
      label="Nodes"
      rows={rows}
      keyOf={({ name, role }) => (role === 'learner' ? `${name} ${role}` : name)}
      columns={[
        {
          title: 'Node',
          cell: ({ name, path }) => (
            <a data-row href={href(path)}>
              {name}
            </a>
          ),
        },
        { title: 'State', cell: ({ mark }) => mark },
        { title: 'Work', is: 'wrap', cell: ({ role }) => role },
        { title: 'Address', is: 'wide', cell: ({ address }) => address },
      ]}
    />
  )
}

function Changes({ overview }: { readonly overview: Overview }): VNode {
  const { data } = useRead(requestOf(routes.listHistory, { query: { limit: 5 * CHANGES_SHOWN } }), 'version')
  const newest = happenings(
    data?.entries.filter(({ commandType }) => !ROUTINE.includes(commandType)) ?? [],
    overview.elections,
  )
    .slice(-CHANGES_SHOWN)
    .reverse()
  return (
    <section aria-label="Last changes">
      <h2>Last changes</h2>
      <ol class="changes">
        {newest.map(({ id, time, text, address }) => (
          <li key={id}>
            <Time at={time} ago />
            <a href={address}>{printable(text)}</a>
          </li>
        ))}
      </ol>
    </section>
  )
}
