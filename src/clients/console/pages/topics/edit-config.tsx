import { commandLine } from 'dmq-wire/base/command-line'
import { printable } from 'dmq-wire/base/printable'
import type { VNode } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { kafkaForm } from '../../../../shared/metadata/config-texts.ts'
import { type Shortening, shorteningOf } from '../../../../shared/metadata/retention-config.ts'
import { checkTopicConfig } from '../../../../shared/metadata/topic-config.ts'
import type { TopicFigures } from '../../../../shared/protocol/rest/figure-schemas.ts'
import type { TopicConfigs } from '../../../../shared/protocol/rest/overview-schemas.ts'
import * as routes from '../../../../shared/protocol/rest/routes.ts'
import { retentionLosses } from '../../../../shared/protocol/rest/texts/retention-losses.ts'
import { read, write } from '../../api/client.ts'
import { now } from '../../api/feed.ts'
import { ActionForm, type Closable, Dialog } from '../../parts/dialog.tsx'
import { Field, useFields } from '../../parts/fields.tsx'
import { Change } from '../../parts/partition-changes.tsx'
import { size, span } from '../../text/numbers.ts'

type Config = TopicConfigs['configs'][number]
type Props = Closable & {
  readonly figures: TopicFigures
  readonly config: Config
  readonly all: readonly Config[]
}

/** Says a duration or a size in words. Empty: it is neither. */
function meaningOf(name: string, value: string): string {
  const number = Number(value)
  const text = name.endsWith('.ms') ? span : name.endsWith('.bytes') ? size : null
  if (text === null || value === '' || Number.isNaN(number)) return ''
  if (number > 2 ** 62 || (number === -1 && name.startsWith('retention.'))) return 'no limit'
  return number < 0 ? '' : text(number)
}

export function ConfigValue({ name, value, source }: Config): VNode {
  return (
    <>
      {source === 'default' ? printable(value) : <b>{printable(value)}</b>}{' '}
      <span class="faint">{meaningOf(name, value)}</span>
    </>
  )
}

export function EditConfig({ figures, config, all, close }: Props): VNode {
  const { name: topic } = figures
  const { name, value: old, source, otherwise, purpose } = config
  const [first] = useState(source === 'topic' ? old : '')
  const [fields, bind] = useFields({ value: first })
  const value = fields.value.trim()
  const checked = checkTopicConfig(name, kafkaForm(name, value) ?? value)
  const next = value === '' ? otherwise : 'value' in checked ? `${checked.value}` : old
  const before = Object.fromEntries(all.map(one => [one.name, one.value]))
  const shortening = shorteningOf(before, { ...before, [name]: next })
  const losses = useLosses(figures, shortening)
  const told = (text: string): string => printable(meaningOf(name, text) || text)
  const run = () =>
    write(routes.updateTopic, {
      params: { name: topic },
      body: { config: { [name]: value === '' ? null : value } },
    }).then(close)
  return (
    <Dialog title={`${name} of ${topic}`} close={close}>
      <ActionForm
        verb="Save"
        command={commandLine(
          'topic alter',
          [topic],
          value === '' ? { '--reset': name } : { '--config': `${name}=${value}` },
        )}
        {...(shortening !== null && { confirm: topic })}
        isReady={value !== first && losses !== null}
        run={run}
      >
        <p class="faint">{purpose}</p>
        <Field label="Value; empty for the default" hint={otherwise} {...bind('value')} />
        <p>
          <Change from={told(old)} to={value === '' || 'value' in checked ? told(next) : printable(value)} />
        </p>
        {shortening !== null && (
          <p class="notice">
            {losses === null
              ? 'Counting what this deletes…'
              : losses.length === 0
                ? 'It keeps less from now on. No record that is there now is deleted at once.'
                : `This deletes at once: ${losses.join('; ')}.`}
          </p>
        )}
      </ActionForm>
    </Dialog>
  )
}

/** Null: they are being counted. */
function useLosses({ name, partitions }: TopicFigures, shortening: Shortening | null): string[] | null {
  const asked = JSON.stringify(shortening)
  const [found, setFound] = useState({ asked: '', losses: [] as string[] })
  useEffect(() => {
    if (shortening === null) return
    let isCurrent = true
    const count = async (): Promise<string[]> =>
      retentionLosses({
        ...shortening,
        partitions,
        now: now.value,
        logs: (await read(routes.topicLogs, { params: { name } })).partitions,
        planBefore: query =>
          read(routes.relayedDeleteRecords, { params: { topic: name }, query }).catch(() => null),
      })
    void count()
      .catch(() => ['an unknown number of records'])
      .then(losses => isCurrent && setFound({ asked, losses }))
    return () => {
      isCurrent = false
    }
  }, [asked])
  return shortening === null ? [] : found.asked === asked ? found.losses : null
}
