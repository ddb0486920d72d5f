import type { Command } from 'commander'
import { counted } from 'dmq-wire/base/counted'
import { printable } from 'dmq-wire/base/printable'
import { asFailure, RequestFailed } from 'dmq-wire/rest/client/request-failed'
import { indented } from '../../../shared/base/indented-json.ts'
import { LEVELS, MODES } from '../../../shared/protocol/rest/registry-schemas.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { SCHEMAS_TOPIC } from '../../../shared/protocol/rest/schemas-topic.ts'
import { adopt } from '../schemas/adopt.ts'
import { type FileOptions, fileOptions, readSchemaFile } from '../schemas/schema-file.ts'
import { clusterOptions, inSession, type Session } from '../session.ts'
import { sheet, table } from '../table.ts'

export function schema(program: Command): void {
  const group = program
    .command('schema')
    .description('manage the schemas of records: Avro, Protobuf and JSON Schema')
  group.hook('preAction', (_, command) => refuseEmptyNames(command))

  clusterOptions(group.command('list'))
    .alias('ls')
    .description('list subjects, each with its latest version')
    .option('--prefix <text>', 'only subjects with this prefix')
    .option('--deleted', 'soft-deleted versions too')
    .addHelpText('after', '\nExample:\n  dmq schema list --prefix orders')
    .action((options: { prefix?: string; deleted?: boolean }, command: Command) =>
      inSession(command, session => list(session, options)),
    )

  clusterOptions(group.command('get [subject] [version]'))
    .description('print a schema: the latest version of a subject, or another one')
    .option('--id <id>', 'the schema with this id')
    .addHelpText(
      'after',
      '\nExamples:\n  dmq schema get orders-value\n  dmq schema get orders-value 2\n  dmq schema get --id 7',
    )
    .action(
      (
        subject: string | undefined,
        version: string | undefined,
        { id }: { id?: string },
        command: Command,
      ) => {
        if ((subject === undefined) === (id === undefined))
          command.error('error: name a subject, or give --id')
        return inSession(command, async ({ verbatim, print }) => {
          const found =
            id === undefined
              ? await verbatim.call(routes.showSubjectVersion, {
                  params: { subject: subject!, version: version ?? 'latest' },
                })
              : await verbatim.call(routes.showSchema, { params: { id } })
          print(found, () => indented(found.schema) ?? found.schema.replaceAll('\t', '    ').trimEnd())
        })
      },
    )

  fileOptions(clusterOptions(group.command('register <subject> <file>')))
    .description('add a schema as the next version of a subject, if it is compatible')
    .addHelpText(
      'after',
      '\nExamples:\n  dmq schema register orders-value order.avsc\n  dmq schema register orders-value order.proto --reference money.proto=money',
    )
    .action((subject: string, file: string, options: FileOptions, command: Command) =>
      inSession(command, async ({ client, print }) => {
        const call = { params: { subject }, body: readSchemaFile(file, options) }
        const registered = await client
          .call(routes.registerSchema, call)
          .catch(error => Promise.reject(ofFile(file, subject, error)))
        print(
          registered,
          () =>
            `${file} is version ${registered.version} of ${registered.subject}, with the id ${registered.id}`,
        )
      }),
    )

  fileOptions(clusterOptions(group.command('check <subject> <file>')))
    .description(
      'exit with 0 if this schema is compatible by the level of the subject, and else say which field is incompatible',
    )
    .addHelpText('after', '\nExample:\n  dmq schema check orders-value order.avsc')
    .action((subject: string, file: string, options: FileOptions, command: Command) =>
      inSession(command, session => check(session, subject, file, options)),
    )

  clusterOptions(group.command('delete <subject> [version]'))
    .description('soft-delete a subject or one version; its schemas are still served by id')
    .option('--permanent', 'remove what is soft-deleted: records that need it cannot be decoded any more')
    .addHelpText(
      'after',
      '\nExamples:\n  dmq schema delete orders-value 1\n  dmq schema delete orders-value --permanent',
    )
    .action(
      (
        subject: string,
        version: string | undefined,
        { permanent = false }: { permanent?: boolean },
        command: Command,
      ) =>
        inSession(command, async ({ client, print }) => {
          const query = { permanent: `${permanent}` }
          const versions =
            version === undefined
              ? await client.call(routes.deleteSubject, { params: { subject }, query })
              : [await client.call(routes.deleteSubjectVersion, { params: { subject, version }, query })]
          print(
            { versions },
            () =>
              `${counted(versions.length, 'version')} ${permanent ? 'removed' : 'soft-deleted'}: ${versions.join(', ')}`,
          )
        }),
    )

  clusterOptions(group.command('config [subject]'))
    .description('show or set the compatibility level and the mode: of a subject, or of the whole registry')
    .option('--compatibility <level>', `${LEVELS.join(', ')}, or default`)
    .option('--mode <mode>', `${MODES.join(', ')}, or default`)
    .option('--force', 'take the mode IMPORT although there are schemas')
    .addHelpText(
      'after',
      '\nExamples:\n  dmq schema config\n  dmq schema config orders-value --compatibility FULL_TRANSITIVE',
    )
    .action((subject: string | undefined, settings: Settings, command: Command) =>
      inSession(command, session => configure(session, subject, settings)),
    )

  clusterOptions(group.command('adopt'))
    .description(`take ${SCHEMAS_TOPIC} over from another registry, which can then no longer write to it`)
    .option('--dry-run', 'only say what DMQ would not keep')
    .addHelpText('after', '\nExamples:\n  dmq schema adopt --dry-run\n  dmq schema adopt')
    .action(({ dryRun = false }: { dryRun?: boolean }, command: Command) =>
      inSession(command, session => adopt(session, dryRun)),
    )
}

/** An unset variable in the place of a subject or a version would name the whole registry, or the whole subject. */
function refuseEmptyNames(command: Command): void {
  const wrong = command.args.find(text => /^\.{0,2}$/.test(text))
  if (wrong !== undefined) command.error(`error: ${JSON.stringify(wrong)} is not a subject, version or file`)
}

async function list(
  { client, print }: Session,
  { prefix = '', deleted = false }: { prefix?: string; deleted?: boolean },
): Promise<void> {
  const query = { latestOnly: 'true', subjectPrefix: prefix, deleted: `${deleted}` }
  const latest = (await client.call(routes.listSchemas, { query })).map(
    ({ subject, version, id, schemaType, deleted = false }) => ({
      subject,
      version,
      id,
      schemaType,
      deleted,
    }),
  )
  const rows = latest.map(one => [
    one.subject,
    one.version,
    one.id,
    `${one.schemaType}${one.deleted ? ', deleted' : ''}`,
  ])
  print(latest, () => table(['SUBJECT', 'VERSION', 'ID', 'FORMAT'], rows))
}

async function check(
  { client, print }: Session,
  subject: string,
  file: string,
  options: FileOptions,
): Promise<void> {
  const call = { params: { subject }, body: readSchemaFile(file, options) }
  // A verbose check calls an invalid schema incompatible, so the plain one comes first.
  const { messages = [] } = await client
    .call(routes.checkSchema, { ...call, query: {} })
    .then(verdict =>
      verdict.is_compatible
        ? verdict
        : client.call(routes.checkSchema, { ...call, query: { verbose: 'true' } }),
    )
    .catch(error => Promise.reject(ofFile(file, subject, error)))
  if (messages.length > 0)
    throw ofFile(file, subject, new RequestFailed('INCOMPATIBLE_SCHEMA', '', { messages }))

  // A misspelt subject takes every schema.
  const isNew = await client.call(routes.listSubjectVersions, { params: { subject } }).then(
    () => false,
    error => asFailure(error).code === 'UNKNOWN_SUBJECT' || Promise.reject(error),
  )
  const { compatibilityLevel } = await client.call(routes.showSubjectConfig, {
    params: { subject },
    query: { defaultToGlobal: 'true' },
  })
  print({ isCompatible: true, isNew, compatibilityLevel }, () =>
    printable(
      isNew
        ? `${file} is valid. ${subject} has no version yet, so nothing was compared`
        : `${file} is compatible with ${subject} (${compatibilityLevel})`,
    ),
  )
}

function ofFile(file: string, subject: string, error: unknown): RequestFailed {
  const failure = asFailure(error)
  const messages = failure.details?.messages as readonly string[] | undefined
  if (messages !== undefined)
    return failure.reworded({ message: `${file} is incompatible with ${subject}: ${messages.join('; ')}` })
  return failure.code === 'INVALID_SCHEMA'
    ? failure.reworded({ message: `${file}: ${failure.message}` })
    : failure
}

type Settings = { readonly compatibility?: string; readonly mode?: string; readonly force?: boolean }

async function configure(
  { client, print }: Session,
  subject: string | undefined,
  { compatibility, mode, force = false }: Settings,
): Promise<void> {
  // The routes of the registry are those of a subject without their parameter.
  const at = <R>(ofSubject: R, ofRegistry: object): R =>
    subject === undefined ? (ofRegistry as R) : ofSubject
  const call = { params: { subject: subject ?? '' }, query: { defaultToGlobal: 'true', force: `${force}` } }
  const setMode = async (): Promise<void> => {
    if (mode === 'default') await client.call(at(routes.resetSubjectMode, routes.resetRegistryMode), call)
    else if (mode !== undefined)
      await client.call(at(routes.setSubjectMode, routes.setRegistryMode), { ...call, body: { mode } })
  }
  // A read-only subject takes no level.
  const closes = /^readonly/i.test(mode ?? '')
  if (!closes) await setMode()
  if (compatibility === 'default')
    await client.call(at(routes.resetSubjectConfig, routes.resetRegistryConfig), call)
  else if (compatibility !== undefined)
    await client.call(at(routes.setSubjectConfig, routes.setRegistryConfig), {
      ...call,
      body: { compatibility },
    })
  if (closes) await setMode()

  const now = {
    ...(await client.call(at(routes.showSubjectConfig, routes.showRegistryConfig), call)),
    ...(await client.call(at(routes.showSubjectMode, routes.showRegistryMode), call)),
  }
  print(now, () =>
    sheet([
      ['compatibility', now.compatibilityLevel],
      ['mode', now.mode ?? null],
    ]),
  )
}
