import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { readdirSync, readFileSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { connect } from '../../packages/dmq-queue/src/index.ts'
import { CLUSTER_KEY, main, root } from '../harness/program.ts'
import { Network, read, write } from './network.ts'
import { tool } from './tools.ts'

const deploy = (name: string): string => join(root, 'deploy', name)

test('the unit: systemd finds nothing wrong with it, and it has no specifier that systemd 247 lacks', () => {
  const verified = spawnSync('systemd-analyze', ['verify', deploy('dmq.service')], { encoding: 'utf8' })
  assert.deepEqual([verified.status, verified.stdout, verified.stderr], [0, '', ''])
  assert.deepEqual(new Set(readFileSync(deploy('dmq.service'), 'utf8').match(/%./g)), new Set(['%%', '%S']))
})

test('the deploy page: its commands make a secure cluster of three machines without systemd', async () => {
  await using network = new Network(4)
  const { folder } = network
  symlinkSync(main, join(folder, 'dmq'))
  const env = { PATH: `${folder}:${process.env.PATH}`, HOME: folder, DMQ_COMPILED: '1' }
  const shell = async (script: string): Promise<string> => {
    const running = network.run(3, 'laptop', ['bash', '-ec', script], env, `cd ${folder}`)
    assert.equal(await running.ended(), 0, running.output)
    return running.output
  }
  const page = readFileSync(join(root, 'docs', 'operating', 'deploy.md'), 'utf8')
  const lineOf = (start: string): string => page.split('\n').find(line => line.startsWith(start))!
  await shell(lineOf('dmq cert create'))

  const unit = readFileSync(deploy('dmq.service'), 'utf8')
  assert.deepEqual(
    unit.match(/(?<=^AssertFileNotEmpty=\/etc\/dmq\/).+/gm)!.sort(),
    readdirSync(join(folder, 'certs', 'host1')).sort(),
  )
  const line = lineOf('dmq server')
  const servers = [0, 1, 2].map(i => {
    const host = `host${i + 1}`
    network.name([host, i])
    const command = line.replace('/var/lib', `${folder}/${i}`).replace('/etc/dmq', `${folder}/certs/${host}`)
    return network.run(i, host, command.split(' '), env)
  })
  for (const [i, server] of servers.entries()) await network.answers(i, 8081, '/health/in-sync', server)

  const { secret } = JSON.parse(await shell(`${lineOf('dmq user create admin')} --json`))
  await shell(`echo '${secret}' | ${lineOf('dmq login')}`)
  const check = /```sh\n(dmq topic create.*?)```/s.exec(page)![1]!
  assert.match(await shell(check), /hello[\s\S]*bootstrap.servers=host1:9092,host2:9092,host3:9092/)
  const login = { username: 'admin', password: secret, caFile: join(folder, 'certs', 'ca.crt') }
  assert.deepEqual(await read(network.client(['host3:9092'], undefined, login), 'orders', 1), ['hello'])
})

for (const file of ['compose.yml', 'compose-three.yml'])
  test(`${file} is sound, and its commands serve clients inside and behind the published ports`, async () => {
    const env = { ...process.env, DMQ_CLUSTER_KEY: CLUSTER_KEY }
    const config = spawnSync(tool('docker-compose'), ['-f', deploy(file), 'config', '--format', 'json'], {
      env,
      encoding: 'utf8',
    })
    assert.deepEqual([config.status, config.stderr], [0, ''])
    const services = Object.entries<any>(JSON.parse(config.stdout).services)

    await using network = new Network(services.length)
    const run = (i: number, args: string[]) => {
      const variables = {
        DMQ_DATA_DIR: `${network.folder}/${i}`,
        DMQ_COMPILED: '1',
        ...services[i]![1].environment,
      }
      return network.run(i, `c0ffee${i}`, [process.execPath, main, ...args], variables)
    }
    const servers = services.map(([name, { command }], i) => {
      network.name([name, i])
      return run(i, command)
    })
    for (const [i, [, { healthcheck }]] of services.entries()) {
      await network.answers(i, 8081, '/health/in-sync', servers[i]!)
      assert.equal(await run(i, healthcheck.test.slice(2)).ended(), 0)
    }

    const published = (host: string, port: number) => {
      const [name, { ports }] = services.find(
        ([, { ports }]) => host === 'localhost' && Number(ports[0].published) === port,
      )!
      return { host: name, port: ports[0].target }
    }
    const [name, { ports }] = services[0]!
    await write(network.client([`${name}:9092`]), 't', 'hello')
    assert.deepEqual(await read(network.client([`localhost:${ports[0].published}`], published), 't', 1), [
      'hello',
    ])

    // This process knows none of the servers' names, as a program outside Docker. With three queues, some are likely to be led elsewhere.
    await using dmq = connect({ urls: `http://${network.address(0)}:8081` })
    for (const queueName of ['a', 'b', 'c']) {
      const queue = await dmq.createQueue<number>(queueName, { partitions: 1 })
      queue.work(({ value }) => value * 2)
      for (const value of [1, 2]) assert.equal(await queue.result(await queue.send(value)), value * 2)
    }
  })
