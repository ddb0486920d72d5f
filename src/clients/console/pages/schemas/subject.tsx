import { commandLine } from 'dmq-wire/base/command-line'
import { printable, printableLines } from 'dmq-wire/base/printable'
import { requestOf } from 'dmq-wire/rest/request'
import type { VNode } from 'preact'
import { useMemo } from 'preact/hooks'
import { indented } from '../../../../shared/base/indented-json.ts'
import type { SchemaVersion } from '../../../../shared/protocol/rest/registry-schemas.ts'
import * as routes from '../../../../shared/protocol/rest/routes.ts'
import { type Read, useRead } from '../../api/use-read.ts'
import { Command, Copy, Facts, Problem, Title } from '../../parts/basics.tsx'
import { Choice } from '../../parts/fields.tsx'
import { adjust, href, useQuery } from '../../state/route.ts'
import { type DiffLine, lineDiff } from '../../text/line-diff.ts'
import { FORMATS } from './subjects.tsx'

const NONE = 'none'

function useVersion(subject: string, version: string | undefined): Read<SchemaVersion> {
  const params = { subject, version: version ?? '' }
  return useRead(
    version === undefined
      ? null
      : requestOf(routes.relayedShowSubjectVersion, { params, query: { deleted: 'true' } }),
    'never',
  )
}

function textOf({ schema }: SchemaVersion): string {
  return printableLines(
    indented(schema) ?? schema.replaceAll('\r\n', '\n').replaceAll('\t', '    ').trimEnd(),
  )
}

/** One version of a subject, and what has changed since another one: by default, the one before. */
export function SubjectPage({ subject }: { readonly subject: string }): VNode {
  const query = useQuery()
  const listed = useRead(requestOf(routes.relayedListSubjectVersions, { params: { subject } }))
  const config = useRead(
    requestOf(routes.relayedShowSubjectConfig, { params: { subject }, query: { defaultToGlobal: 'true' } }),
  )
  const versions = listed.data?.map(String) ?? []
  const version = query.version ?? versions.at(-1)
  const since = query.since ?? versions.findLast(one => Number(one) < Number(version)) ?? NONE
  const shown = useVersion(subject, version)
  const earlier = useVersion(subject, since === NONE ? undefined : since)
  const now = shown.data
  const before = since === NONE ? null : earlier.data
  const lines = useMemo(() => now && lineDiff(textOf(before ?? now), textOf(now)), [now, before])
  const choices = [...new Set([...versions, version ?? ''])].reverse()
  return (
    <>
      <Title name={subject} above={<a href={href(['schemas'])}>Schemas</a>}>
        {now && <Copy text={now.schema} label="Copy schema" />}
      </Title>
      <Problem error={shown.error ?? earlier.error ?? (now === null ? listed.error : null)} />
      {now !== null && lines !== null && (
        <>
          <div class="title">
            <Facts
              of={{
                Format: FORMATS[now.schemaType],
                Id: `${now.id}${now.deleted ? ', soft-deleted' : ''}`,
                Compatibility: config.data?.compatibilityLevel,
                References: <References of={now} />,
              }}
            />
            <div class="tools inline">
              <Choice
                label="Version"
                value={version!}
                set={value => adjust({ version: value, since: null })}
                choices={choices}
              />
              <Choice
                label="Compared with"
                value={since}
                set={value => adjust({ since: value })}
                choices={[NONE, ...choices.filter(one => one !== version)]}
              />
            </div>
          </div>
          <Lines lines={lines} />
          <Command line={commandLine('schema get', [subject, now.version])} />
        </>
      )}
    </>
  )
}

function References({ of: { references = [] } }: { readonly of: SchemaVersion }): VNode {
  const links = references.map(({ name, subject, version }, i) => (
    <>
      {i > 0 && ', '}
      <a href={href(['schemas', subject], { version })}>{printable(name)}</a>
    </>
  ))
  return <>{links.length === 0 ? NONE : links}</>
}

/** Signs stand before the lines, so that colour is not needed. */
function Lines({ lines }: { readonly lines: readonly DiffLine[] }): VNode {
  const isChanged = lines.some(({ change }) => change !== 'same')
  const lineOf = ({ change, text }: DiffLine): VNode | string =>
    change === 'added' ? (
      <ins>{`+ ${text}\n`}</ins>
    ) : change === 'removed' ? (
      <del>{`- ${text}\n`}</del>
    ) : (
      `${isChanged ? '  ' : ''}${text}\n`
    )
  return <pre class="schema">{lines.map(lineOf)}</pre>
}
