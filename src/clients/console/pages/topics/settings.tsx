import { commandLine, filledIn } from 'dmq-wire/base/command-line'
import { requestOf } from 'dmq-wire/rest/request'
import type { VNode } from 'preact'
import type { TopicFigures } from '../../../../shared/protocol/rest/figure-schemas.ts'
import type { RightsView, TopicConfigs } from '../../../../shared/protocol/rest/overview-schemas.ts'
import * as routes from '../../../../shared/protocol/rest/routes.ts'
import type { CreatePartitionsBody, UpdateTopicBody } from '../../../../shared/protocol/rest/schemas.ts'
import { asTyped, write } from '../../api/client.ts'
import { useRead } from '../../api/use-read.ts'
import { NoPermission, Problem } from '../../parts/basics.tsx'
import { ActionForm, type Closable, Dialog, Opener } from '../../parts/dialog.tsx'
import { Field, numberIn, useFields } from '../../parts/fields.tsx'
import { type Column, Table } from '../../parts/table.tsx'
import { size, some } from '../../text/numbers.ts'
import { DeleteTopic } from './delete-topic.tsx'
import { ConfigValue, EditConfig } from './edit-config.tsx'

type Config = TopicConfigs['configs'][number]
type OfTopic = Closable & { readonly figures: TopicFigures }

export function Settings({
  figures,
  rights,
}: {
  readonly figures: TopicFigures
  readonly rights: RightsView
}): VNode {
  const { name: topic } = figures
  const may = (operation: string): boolean => rights.topic.includes(operation)
  const { data, error } = useRead(
    may('DESCRIBE_CONFIGS') ? requestOf(routes.describeTopicConfigs, { params: { name: topic } }) : null,
    'version',
  )
  const rank = ({ source, purpose }: Config): number =>
    source !== 'default' ? 0 : purpose.startsWith('No effect') ? 2 : 1
  const columns: Column<Config>[] = [
    { title: 'Name', is: 'wrap', cell: ({ name }) => <code>{name}</code> },
    { title: 'Value', is: 'wrap', cell: config => <ConfigValue {...config} /> },
    {
      title: 'Set by',
      is: 'wide',
      cell: ({ source }) => <span class={source === 'default' ? 'faint' : undefined}>{source}</span>,
    },
    { title: 'Purpose', is: 'wrap wide faint', cell: ({ purpose }) => purpose },
  ]
  if (may('ALTER_CONFIGS'))
    columns.push({
      title: 'Action',
      is: 'number',
      cell: config => (
        <Opener label="Edit" name={config.name}>
          {close => <EditConfig figures={figures} config={config} close={close} all={data!.configs} />}
        </Opener>
      ),
    })
  return (
    <>
      <div class="tools">
        {may('ALTER') && (
          <Opener label="Add partitions">{close => <AddPartitions {...{ figures, close }} />}</Opener>
        )}
        {rights.cluster.includes('ALTER') && (
          <Opener label="Change replicas">{close => <ChangeReplicas {...{ figures, close }} />}</Opener>
        )}
        {(may('DELETE') || rights.cluster.includes('DELETE')) && (
          <Opener label="Delete topic">{close => <DeleteTopic {...{ figures, close }} />}</Opener>
        )}
      </div>
      <Problem error={error} />
      {!may('DESCRIBE_CONFIGS') && <NoPermission to="see these settings" />}
      {data && (
        <Table
          label="Settings"
          columns={columns}
          rows={data.configs.toSorted((a, b) => rank(a) - rank(b))}
          keyOf={({ name }) => name}
        />
      )}
    </>
  )
}

function AddPartitions({ figures: { name, partitions }, close }: OfTopic): VNode {
  const [{ total }, bind] = useFields({ total: `${partitions + 1}` })
  const run = () =>
    write(routes.createPartitions, {
      params: { name },
      body: asTyped<CreatePartitionsBody>({ numPartitions: numberIn(total) }),
    }).then(close)
  return (
    <Dialog title={`Add partitions to ${name}`} close={close}>
      <ActionForm
        verb="Add"
        command={commandLine('topic alter', [name], { '--partitions': total })}
        run={run}
      >
        <p>
          It has {some(partitions, 'partition')}. They cannot be taken away again, and a key may go to another
          partition from then on.
        </p>
        <Field label="Total partitions" kind="number" {...bind('total')} />
      </ActionForm>
    </Dialog>
  )
}

function ChangeReplicas({ figures: { name, replicationFactor, bytes }, close }: OfTopic): VNode {
  const [{ replicas }, bind] = useFields({ replicas: `${replicationFactor}` })
  const run = () =>
    write(routes.updateTopic, {
      params: { name },
      body: asTyped<UpdateTopicBody>({ replicationFactor: numberIn(replicas) }),
    }).then(close)
  return (
    <Dialog title={`Replicas of ${name}`} close={close}>
      <ActionForm
        verb="Change"
        command={commandLine('topic alter', [name], filledIn({ '--replication-factor': replicas }))}
        isReady={replicas !== `${replicationFactor}`}
        run={run}
      >
        <p>Each additional replica copies {size(bytes)}. The page of the brokers shows how far that is.</p>
        <Field label="Replicas of each partition" kind="number" {...bind('replicas')} />
      </ActionForm>
    </Dialog>
  )
}
