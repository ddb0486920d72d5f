// dmq-bullmq/register, in programs that have the package as it is built. Each gives BullMQ the address of a Redis, where a miss would show.

import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { after, afterEach, before, test } from 'node:test'
import { parseEnv } from 'node:util'
import { type BuildOptions, build } from 'esbuild'
import { dmqBackend } from '../../packages/dmq-bullmq/src/index.ts'
import { connect } from '../../packages/dmq-queue/src/index.ts'
import { installLibraries } from '../harness/built-libraries.ts'
import { peerClient, peerModules } from '../harness/queue-peers.ts'
import { type Redis, startRedis } from '../harness/redis.ts'
import { SecureCluster } from '../harness/secure-cluster.ts'
import { PATIENTLY, Scene } from '../queue-client/scene.ts'
import { Application } from './application.ts'
import { moveScript } from './move-script.ts'

const REGISTER = 'dmq-bullmq/register'
const folder = mkdtempSync(join(tmpdir(), 'dmq register ä '))
const [project, projectOn5] = ['app', 'app-on-5'].map(name => join(folder, name)) as [string, string]
let scene: Scene
let redis: Redis
let [inRedis, inDmq]: Application[] = []
let programs = 0

/** `NAME`: the queue of the program. `OPTIONS`: with the connection to Redis. */
const PRELUDE = 'const [NAME, OPTIONS] = [process.env.QUEUE, JSON.parse(process.env.OPTIONS)]'
const ADD = `async name => { const queue = new Queue(NAME, OPTIONS); await queue.add(name, {}); await queue.close() }`
const adder = (from: string): string =>
  `const { Queue } = require('${from}'); ${PRELUDE}; exports.add = ${ADD}`

const FILES = {
  'queues.mjs': `import { Queue } from 'bullmq'; ${PRELUDE}; export const queue = new Queue(NAME, OPTIONS)`,
  'queues.cjs': `const { Queue } = require('bullmq'); ${PRELUDE}; exports.queue = new Queue(NAME, OPTIONS)`,
  'adder.cjs': adder('bullmq'),
  'processor.mjs': `import { Queue } from 'bullmq'; ${PRELUDE}
    export default job => (${ADD})(job.name + (process.env.SECRET ? '' : ' without the secret'))`,
  'node_modules/plugin/index.js': `${adder('bullmq')}; exports.bullmq = require('bullmq')`,
  'node_modules/legacy/index.js': adder('bullmq'),
  'rest.cjs': `${PRELUDE}
    const env = { QUEUE: NAME, OPTIONS: process.env.OPTIONS }
    async function inSandbox({ Queue, Worker }, name, options) {
      const queue = new Queue(NAME + '-sandbox', OPTIONS)
      const worker = new Worker(queue.name, require('node:path').join(__dirname, 'processor.mjs'), { ...OPTIONS, ...options })
      const ended = new Promise((resolve, reject) => worker.on('completed', resolve).on('failed', (_, error) => reject(error)))
      await Promise.all([queue.add(name, {}), ended])
      await Promise.all([worker.close(), queue.close()])
    }
    module.exports = async queue => {
      const flags = process.execArgv.join()
      await queue.add('imported module', {}).finally(() => queue.close())
      await require('plugin').add('second copy')
      const own = { execArgv: ['--no-deprecation'], env }
      await inSandbox(require('bullmq'), 'process', {})
      await inSandbox(require('bullmq'), 'process with options', { workerForkOptions: own })
      await inSandbox(require('plugin').bullmq, 'thread of the second copy', { useWorkerThreads: true })
      await inSandbox(require('bullmq'), 'thread with options', { useWorkerThreads: true, workerThreadsOptions: own })
      require('node:assert').equal(process.execArgv.join(), flags)
    }`,
}

function write(file: string, text: string): void {
  mkdirSync(dirname(file), { recursive: true })
  writeFileSync(file, text)
}

function install(client: string, below: string): void {
  symlinkSync(join(peerModules(), client), join(below, 'node_modules/bullmq'))
}

before(async () => {
  ;[scene, redis] = await Promise.all([Scene.start(), startRedis(folder, { syncs: false })])
  inRedis = new Application(peerClient('bullmq'), undefined, { connection: redis.connection })
  inDmq = new Application(
    peerClient('bullmq'),
    dmqBackend({ urls: scene.cluster.urls, timeoutMs: PATIENTLY.withinMs }),
  )
  for (const one of [project, projectOn5]) {
    await installLibraries(one)
    install(one === project ? 'bullmq' : 'bullmq-5', one)
  }
  symlinkSync(join(peerModules(), 'ioredis'), join(project, 'node_modules/ioredis'))
  for (const [name, text] of Object.entries(FILES)) write(join(project, name), text)
  for (const [name, client] of Object.entries({ plugin: 'bullmq-oldest', legacy: 'bullmq-5' })) {
    mkdirSync(join(project, 'node_modules', name, 'node_modules'))
    install(client, join(project, 'node_modules', name))
  }
})
afterEach(() => Promise.all([inRedis!.close(), inDmq!.close()]))
after(async () => {
  await scene?.[Symbol.asyncDispose]()
  await redis?.server.end('SIGKILL')
  rmSync(folder, { recursive: true })
})

type Options = { flags?: readonly string[]; env?: NodeJS.ProcessEnv; cwd?: string }
type Run = { readonly queue: string; readonly hasFailed: boolean; readonly printed: string }

function run(extension: 'mjs' | 'cjs', code: string, options: Options = {}): Promise<Run> {
  const { flags = [], cwd = project } = options
  const queue = `program-${++programs}`
  write(join(cwd, `${queue}.${extension}`), code)
  const env = {
    QUEUE: queue,
    OPTIONS: JSON.stringify({ connection: redis.connection }),
    SECRET: 'yes',
    DMQ_ALLOW_REDIS: 'true',
    ...(options.env ?? { DMQ_URL: scene.cluster.restUrl }),
  }
  return new Promise(resolve =>
    execFile(process.execPath, [...flags, `${queue}.${extension}`], { cwd, env }, (error, out, err) =>
      resolve({ queue, hasFailed: error !== null, printed: `${out}${err}` }),
    ),
  )
}

/** Resolves with the names of the jobs that the program has added in each place. */
async function jobsOf({ queue }: Run): Promise<Record<'dmq' | 'redis', string[]>> {
  const namesIn = async (app: Application): Promise<string[]> =>
    (await app.queue(queue).getJobs(['waiting'], 0, -1, true)).map(({ name }: any) => name)
  return { dmq: await namesIn(inDmq!), redis: await namesIn(inRedis!) }
}

const ESM = "import { queue } from './queues.mjs'; import rest from './rest.cjs'; await rest(queue)"
const COMMONJS = "require('./rest.cjs')(require('./queues.cjs').queue)"
const WAYS = [
  ['--import', 'mjs', ESM, ['--import', REGISTER]],
  ['--require', 'mjs', ESM, ['--require', REGISTER]],
  ['a first import', 'mjs', `import '${REGISTER}'; ${ESM}`, []],
  ['a first require', 'cjs', `require('${REGISTER}'); ${COMMONJS}`, []],
  ['--import and a last require', 'cjs', `${COMMONJS}; require('${REGISTER}')`, ['--import', REGISTER]],
] as const

for (const [way, extension, code, flags] of WAYS)
  test(`register by ${way}: reaches imported modules, a second copy of BullMQ and all sandboxes`, async () => {
    const ran = await run(extension, code, { flags })
    assert.deepEqual([ran.printed, ran.hasFailed], ['', false])
    const dmq = [
      'imported module',
      'second copy',
      'process',
      'process with options without the secret',
      'thread of the second copy',
      'thread with options without the secret',
    ]
    assert.deepEqual(await jobsOf(ran), { dmq, redis: [] })
  })

test(`register after BullMQ: says that earlier queues are on Redis, and serves later ones`, async () => {
  const rest = "queue.add('early', {}).then(() => queue.close()).then(() => add('later'))"
  for (const [extension, code] of [
    ['mjs', `import { queue } from './queues.mjs'; import '${REGISTER}'; import { add } from './adder.cjs'`],
    [
      'cjs',
      `const { queue } = require('./queues.cjs'); require('${REGISTER}'); const { add } = require('./adder.cjs')`,
    ],
  ] as const) {
    const ran = await run(extension, `${code}; ${rest}`, { flags: ['--no-warnings'] })
    assert.match(
      ran.printed,
      /^dmq-bullmq\/register: BullMQ was loaded first, .* are on Redis\. .*--import .*\n$/,
    )
    assert.deepEqual(await jobsOf(ran), { dmq: ['later'], redis: ['early'] })
  }
})

test(`register with BullMQ 5: fails for the application's copy, and names that of a dependency`, async () => {
  for (const flag of ['--import', '--require']) {
    const own = await run('cjs', "console.log('started')", {
      flags: [flag, REGISTER],
      cwd: projectOn5,
    })
    assert.match(own.printed, /has found BullMQ 5 or older, .* Upgrade it to version 6/)
    assert.deepEqual([own.hasFailed, /^started/m.test(own.printed)], [true, false])
  }
  const ran = await run('cjs', "require('legacy').add('old')", { flags: ['--import', REGISTER] })
  assert.match(
    ran.printed,
    /^dmq-bullmq\/register: BullMQ 5\.\S+ in .* its queues stay on Redis\. .*"overrides".*\n$/,
  )
  assert.deepEqual(await jobsOf(ran), { dmq: [], redis: ['old'] })
})

async function bundled(contents: string, options: BuildOptions = {}): Promise<string> {
  const { outputFiles } = await build({
    stdin: { contents, resolveDir: project },
    bundle: true,
    platform: 'node',
    logLevel: 'error',
    ...options,
    write: false,
  })
  return outputFiles[0]!.text
}

const QUEUES = "import { queue } from './queues.mjs'"
const SENDS = "queue.add('bundled', {}).then(() => queue.close())"
const FLAG = ['--import', REGISTER]
const OUT_OF_REACH =
  /^dmq-bullmq\/register: BullMQ 6\.\d+\.\d+ in .*program-\d+\.cjs .* ARE ON REDIS, .*serverExternalPackages: \['bullmq'\].*--external:bullmq.*\n$/

for (const field of ['module', 'main']) {
  const mainFields = [field, 'main']

  test(`register in a bundle: serves the build of BullMQ that its field ${field} names`, async () => {
    const code = await bundled(`import '${REGISTER}'; ${QUEUES}; ${SENDS}`, { mainFields })
    assert.equal(code.includes('bullmq/dist/esm/classes/queue.js'), field === 'module')
    for (const options of [{ cwd: join(folder, 'bundled') }, { flags: FLAG }]) {
      const ran = await run('cjs', code, options)
      assert.deepEqual([ran.printed, await jobsOf(ran)], ['', { dmq: ['bundled'], redis: [] }])
    }
  })

  test(`register beside a minified bundle of BullMQ's ${field}: says once that its queues are on Redis`, async () => {
    const second = "import { add } from './adder.cjs'"
    const code = await bundled(`${QUEUES}; ${second}; ${SENDS}.then(() => add('second'))`, {
      mainFields,
      minify: true,
    })
    const ran = await run('cjs', code, { flags: [...FLAG, '--no-warnings'] })
    assert.match(ran.printed, OUT_OF_REACH)
    assert.deepEqual(await jobsOf(ran), { dmq: [], redis: ['bundled', 'second'] })
  })
}

test('register: without DMQ_ALLOW_REDIS a queue that it cannot reach fails, and no job goes to Redis', async () => {
  const env = { DMQ_URL: scene.cluster.restUrl, DMQ_ALLOW_REDIS: '' }
  for (const ran of [
    await run('cjs', await bundled(`${QUEUES}; ${SENDS}`), { flags: FLAG, env }),
    await run('cjs', `const { queue } = require('./queues.cjs'); require('${REGISTER}'); ${SENDS}`, { env }),
  ]) {
    assert.match(ran.printed, /on Redis.*set DMQ_ALLOW_REDIS=true/i)
    assert.deepEqual([ran.hasFailed, await jobsOf(ran)], [true, { dmq: [], redis: [] }])
  }
})

test('register beside a bundle: the setting that it names brings the jobs to DMQ', async () => {
  const ran = await run('cjs', await bundled(`${QUEUES}; ${SENDS}`, { external: ['bullmq'] }), {
    flags: FLAG,
  })
  assert.deepEqual([ran.printed, await jobsOf(ran)], ['', { dmq: ['bundled'], redis: [] }])
})

test('register beside a bundle: a worker, a reader of events and a producer of flows are told too', async () => {
  for (const made of ['Worker(NAME, null, OPTIONS)', 'QueueEvents(NAME, OPTIONS)', 'FlowProducer(OPTIONS)']) {
    const code = `${PRELUDE}; const made = new (require('bullmq')).${made}; made.waitUntilReady().then(() => made.close())`
    assert.match((await run('cjs', await bundled(code), { flags: FLAG })).printed, OUT_OF_REACH, made)
  }
})

test('register in a bundle: tells of a second copy, of BullMQ 5, and of a queue that was made before it', async () => {
  const first = `require('${REGISTER}')`
  for (const [code, message] of [
    [`${first}; require('plugin').add('bundled')`, OUT_OF_REACH],
    [
      `${first}; require('legacy').add('bundled')`,
      /^[^\n]*BullMQ 5\.\S+ in .* stay on Redis\. .*"overrides".*\n$/,
    ],
    [
      `const { queue } = require('./queues.cjs'); ${first}; ${SENDS}`,
      /^[^\n]*BullMQ was loaded first, .*--import .*\n$/,
    ],
  ] as const) {
    const ran = await run('cjs', await bundled(code), { cwd: join(folder, 'bundled') })
    assert.match(ran.printed, message)
    assert.deepEqual(await jobsOf(ran), { dmq: [], redis: ['bundled'] })
  }
})

test('register beside another loader: tells of the copy that it has loaded', async () => {
  // As the runners of tests and the servers for development do, it evaluates the files itself.
  const loader = `const fs = require('node:fs'), { createRequire } = require('node:module'), loaded = new Map()
    function load(file) {
      if (!file.includes('/bullmq/dist/')) return require(file)
      if (!loaded.has(file)) {
        loaded.set(file, {})
        const evaluated = require('node:vm').compileFunction(fs.readFileSync(file, 'utf8'), ['exports', 'require'], { filename: file })
        evaluated(loaded.get(file), name => load(createRequire(file).resolve(name)))
      }
      return loaded.get(file)
    }
    const { Queue } = load(require.resolve('bullmq')); ${PRELUDE}; (${ADD})('loaded')`
  const ran = await run('cjs', loader, { flags: FLAG })
  assert.match(
    ran.printed,
    /^dmq-bullmq\/register: BullMQ 6\S+ in .*redis-connection\.js .* another loader, .*\n$/,
  )
  assert.deepEqual(await jobsOf(ran), { dmq: [], redis: ['loaded'] })
})

test('register beside an asynchronous load hook: a queue of the copy that it hides fails, and says why', async () => {
  const hook = `import { readFileSync } from 'node:fs'
    export async function load(url, context, next) {
      const loaded = await next(url, context)
      return loaded.format === 'commonjs' ? { ...loaded, source: readFileSync(new URL(url)) } : loaded
    }`
  write(join(project, 'hook.mjs'), hook)
  write(
    join(project, 'loader.mjs'),
    "import { register } from 'node:module'; register('./hook.mjs', import.meta.url)",
  )
  const ran = await run('mjs', "import plugin from 'plugin'; await plugin.add('hidden')", {
    flags: ['--no-warnings', '--import', './loader.mjs', ...FLAG],
    env: { DMQ_URL: scene.cluster.restUrl, DMQ_ALLOW_REDIS: '' },
  })
  assert.match(ran.printed, /another loader, so ITS QUEUES ARE ON REDIS/)
  assert.deepEqual([ran.hasFailed, await jobsOf(ran)], [true, { dmq: [], redis: [] }])
})

test('register: is silent for a cache, for a queue that is kept on Redis, for a Relay, and for other emitters', async () => {
  const code = `require('${REGISTER}'); ${PRELUDE}
    const { Queue, Relay, createRedisBackend } = require('bullmq'), Redis = require('ioredis')
    const emitter = Object.assign(new (require('node:events'))(), { handleClientClose: 1 })
    emitter.handleClientClose++
    require('node:assert').equal({ ...emitter }.handleClientClose, 2)
    const [cache, relay] = [new Redis(OPTIONS.connection), new Relay(OPTIONS)]
    const queues = { served: new Queue(NAME, OPTIONS), kept: new Queue(NAME, OPTIONS, createRedisBackend) }
    const added = Object.entries(queues).map(([name, queue]) => queue.add(name, {}).then(() => queue.close()))
    Promise.all([...added, cache.set('cached', 1).then(() => cache.quit()), relay.waitUntilReady().then(() => relay.close())])`
  for (const program of [code, await bundled(code)])
    for (const flags of [[], FLAG]) {
      const ran = await run('cjs', program, { flags })
      assert.deepEqual([ran.printed, await jobsOf(ran)], ['', { dmq: ['served'], redis: ['kept'] }])
    }
})

test('register: is silent for a queue that a second copy keeps on Redis', async () => {
  const code = `${PRELUDE}; const { Queue, createRedisBackend } = require('plugin').bullmq
    const queue = new Queue(NAME, OPTIONS, createRedisBackend); ${SENDS}`
  const ran = await run('cjs', code, { flags: FLAG })
  assert.deepEqual([ran.printed, await jobsOf(ran)], ['', { dmq: [], redis: ['bundled'] }])
})

const ADDS_ONE = `require('${REGISTER}'); require('./adder.cjs').add('one')`

test('register: takes DMQ_BOOTSTRAP as dmq does, prefers DMQ_URL, and creates queues by DMQ_NEW_QUEUES', async () => {
  const url = scene.cluster.restUrl
  const DMQ_NEW_QUEUES = '{"historyMax":7}'
  for (const env of [
    { DMQ_URL: '', DMQ_BOOTSTRAP: ` ${new URL(url).host}, ${url}/` },
    { DMQ_URL: url, DMQ_BOOTSTRAP: 'not an address' },
  ]) {
    const ran = await run('cjs', ADDS_ONE, { env: { ...env, DMQ_NEW_QUEUES } })
    assert.deepEqual([ran.printed, await jobsOf(ran)], ['', { dmq: ['one'], redis: [] }])
    const view: any = await (
      await fetch(`${scene.cluster.urls[0]}/api/v1/storage/queues/${ran.queue}`)
    ).json()
    assert.equal(view.settings.historyMax, 7)
  }
})

test('register: a missing or wrong variable ends the program before it starts, and is named', async () => {
  const DMQ_URL = scene.cluster.restUrl
  for (const [env, message] of [
    [{}, /register: neither DMQ_URL nor DMQ_BOOTSTRAP is set\. Set one to the address of the cluster/],
    [{ DMQ_URL: 'dmq' }, /register: DMQ_URL has 'dmq'; expected the REST addresses of nodes/],
    [{ DMQ_BOOTSTRAP: DMQ_URL.replace('//', '//ada:hush@') }, /register: DMQ_BOOTSTRAP has a login in it/],
    [{ DMQ_URL, DMQ_USER: 'ada' }, /register: DMQ_USER is set, and DMQ_PASSWORD is not/],
    [{ DMQ_URL, DMQ_CA_FILE: 'missing.crt' }, /register: missing\.crt cannot be read \(ENOENT\)/],
    [{ DMQ_URL, DMQ_NEW_QUEUES: '{historyMax:7}' }, /register: DMQ_NEW_QUEUES is .*: expected JSON/],
    [
      { DMQ_URL, DMQ_NEW_QUEUES: '{"history":7}' },
      /register: DMQ_NEW_QUEUES is .*: newQueues has no option 'history'/,
    ],
    [
      { DMQ_URL, DMQ_NEW_QUEUES: '{"historyMax":"7"}' },
      /register: DMQ_NEW_QUEUES is .*: historyMax is '7'; expected a whole/,
    ],
    [{ DMQ_URL, DMQ_NEW_QUEUES: 'null' }, /register: DMQ_NEW_QUEUES is 'null': the options of newQueues are/],
  ] as const) {
    const { hasFailed, printed } = await run('cjs', "console.log('started')", {
      env,
      flags: ['--import', REGISTER],
    })
    assert.match(printed, message)
    assert.deepEqual([hasFailed, /^started|hush/m.test(printed)], [true, false])
  }
})

test('register with TLS: logs in by the variables of dmq, with a password, a token or a certificate', async () => {
  await using cluster = await SecureCluster.start(1, 1)
  await cluster.change('POST', '/queues', { name: 'mails', replicationFactor: 1 })
  const user = await cluster.user('mailer', { send: ['mails'] })
  const { out: DMQ_TOKEN } = await cluster.dmq(['login', 'mailer', '--print-token'], user, {}, user.password)
  const DMQ_TLS_DIR = await cluster.certificates.addClient('mailer', 365)
  await cluster.known()
  const DMQ_CA_FILE = join(DMQ_TLS_DIR, 'ca.crt')
  const add = (login: NodeJS.ProcessEnv): Promise<Run> =>
    run('cjs', ADDS_ONE, {
      env: { QUEUE: 'mails', DMQ_BOOTSTRAP: cluster.nodes.all[0]!.url, ...login },
    })
  for (const login of [
    { DMQ_CA_FILE, DMQ_USER: 'mailer', DMQ_PASSWORD: user.password },
    { DMQ_CA_FILE, DMQ_TOKEN, DMQ_USER: 'other', DMQ_PASSWORD: 'wrong' },
    { DMQ_TLS_DIR },
  ]) {
    const { hasFailed, printed } = await add(login)
    assert.deepEqual([printed, hasFailed], ['', false])
  }
  const { hasFailed, printed } = await add({ DMQ_CA_FILE })
  assert.ok(hasFailed)
  assert.match(printed, /DMQ_USER and DMQ_PASSWORD/)
})

/** Creates a user as the manual does. Resolves with what the command prints for each client. */
async function createUser(
  cluster: SecureCluster,
  name: string,
  queue: string,
): Promise<(client: string) => string> {
  const rights = ['--send', queue, '--work', queue, '--manage', queue]
  const { out } = await cluster.dmq(['user', 'create', name, ...rights], cluster.admin)
  await cluster.known()
  return client => new RegExp(`^${client}.*:\\n((?:.+\\n?)+)`, 'm').exec(out)?.[1] ?? assert.fail(out)
}

test('dmq user create: prints settings with which dmq-bullmq/register and dmq-queue log in', async () => {
  await using cluster = await SecureCluster.start(1, 1)
  await cluster.change('POST', '/queues', { name: 'mails', replicationFactor: 1 })
  const settingsOf = await createUser(cluster, 'mailer', 'mails')
  const env = { QUEUE: 'mails', ...parseEnv(settingsOf('dmq-bullmq/register')) }
  assert.equal((await run('cjs', ADDS_ONE, { env })).printed, '')
  const open = new Function('connect', 'fs', `return ${settingsOf('dmq-queue')}`)
  await using connection: ReturnType<typeof connect> = open(connect, { readFileSync })
  assert.equal((await connection.queue('mails').counts()).available, 1)
})

test("the manual's move, with logins: fails before it pauses Redis if a permission is missing, and works with it", async () => {
  await using cluster = await SecureCluster.start(1, 1)
  await cluster.change('POST', '/queues', { name: 'emails', replicationFactor: 1 })
  const env = parseEnv((await createUser(cluster, 'shop', 'emails'))('dmq-bullmq/register'))
  const from = inRedis!.queue('emails')
  await from.obliterate()
  await from.add('welcome', {})

  const refused = await run('mjs', moveScript(redis), { env })
  const remedy = /dmq (acl add shop .*)/.exec(refused.printed)?.[1]
  assert.equal(remedy, 'acl add shop --group emails --operation alter-configs', refused.printed)
  assert.equal(await from.isPaused(), false)

  await cluster.dmq(remedy.split(' '), cluster.admin)
  await cluster.known()
  const { hasFailed, printed } = await run('mjs', moveScript(redis), { env })
  assert.match(printed, /waiting: 1,/)
  assert.equal(hasFailed, false)
})

test("the manual's move: a queue that it creates takes flows, as those of the application do", async () => {
  await inRedis!.queue('emails').obliterate()
  assert.equal((await run('mjs', moveScript(redis))).hasFailed, false)
  const job = { name: 'welcome', queueName: 'emails' }
  await inDmq!.flows().add({ ...job, children: [job] })
  assert.equal(await inDmq!.queue('emails').getWaitingChildrenCount(), 1)
})
