import { commandLine, filledIn } from 'dmq-wire/base/command-line'
import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import * as routes from '../../../../shared/protocol/rest/routes.ts'
import type { CreateTopicBody } from '../../../../shared/protocol/rest/schemas.ts'
import { asTyped, write } from '../../api/client.ts'
import { useSession } from '../../api/session.ts'
import { Problem } from '../../parts/basics.tsx'
import { ActionForm, type Closable, Dialog, useWork } from '../../parts/dialog.tsx'
import { Field, numberIn, parsePairs, useFields } from '../../parts/fields.tsx'
import { PartitionChanges } from '../../parts/partition-changes.tsx'
import { go, href } from '../../state/route.ts'
import type { PlanView } from '../brokers/plans.tsx'

export function CreateTopic({ close }: Closable): VNode {
  const [fields, bind] = useFields({
    name: '',
    partitions: '6',
    replicas: '',
    config: '',
  })
  const config = parsePairs(fields.config).map(([name, value]) => [name, value.trim()] as const)
  const topic = {
    topicName: fields.name.trim(),
    numPartitions: numberIn(fields.partitions),
    ...(fields.replicas !== '' && { replicationFactor: numberIn(fields.replicas) }),
    allowOffline: true,
    config: Object.fromEntries(config),
  }
  const command = commandLine(
    'topic create',
    [topic.topicName],
    filledIn({
      '--partitions': fields.partitions,
      '--replication-factor': fields.replicas,
      '--config': config.map(pair => pair.join('=')),
    }),
  )

  const planning = useWork()
  const [asked, setAsked] = useState('')
  const [placed, setPlaced] = useState<{ readonly command: string; readonly plan: PlanView } | null>(null)
  const place = async (): Promise<void> =>
    setPlaced({
      command,
      plan: await write(routes.plan, {
        body: { action: 'create-topic', topic: asTyped<CreateTopicBody>(topic) },
      }),
    })
  const create = async (): Promise<void> => {
    await write(routes.createTopic, { body: asTyped<CreateTopicBody>(topic) })
    go(href(['topics', topic.topicName]))
  }
  return (
    <Dialog title="Create a topic" close={close}>
      <ActionForm verb="Create" command={command} isReady={topic.topicName !== ''} run={create}>
        <Field label="Name" hint="orders" {...bind('name')} />
        <div class="row">
          <Field label="Partitions" kind="number" {...bind('partitions')} />
          <Field label="Replicas" kind="number" hint="default" {...bind('replicas')} />
        </div>
        <Field
          label="Settings, one in each line"
          kind="lines"
          hint="retention.ms=86400000"
          {...bind('config')}
        />
        {useSession().cluster.includes('DESCRIBE') && (
          <div class="tools">
            <button
              type="button"
              disabled={topic.topicName === ''}
              onClick={() => {
                setAsked(command)
                planning.start(place)
              }}
            >
              Show placement
            </button>
          </div>
        )}
        <Problem error={asked === command ? planning.error : null} />
        {placed?.command === command && (
          <PartitionChanges label="Placement" changes={placed.plan.changed.first} />
        )}
      </ActionForm>
    </Dialog>
  )
}
