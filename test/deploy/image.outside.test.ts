import assert from 'node:assert/strict'
import { chownSync, mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { Images } from './images.ts'
import { Network, read, write } from './network.ts'

test('the image is built, runs without root on a read-only root, and keeps its records', async () => {
  await using network = new Network(1)
  const { folder } = network
  const images = new Images(folder)
  images.build('dmq', 'HEAD')

  const { config } = JSON.parse(images.buildah('inspect', '--type', 'image', 'dmq')).OCIv1
  const files = images.buildah('mount', images.buildah('from', '--pull=never', 'dmq'))
  const volume = join(folder, 'volume')
  mkdirSync(join(volume, 'lost+found'), { recursive: true, mode: 0o700 })
  chownSync(volume, 1_000, 1_000)
  const mounts = [
    `mount --bind ${files} ${files} && mount -o remount,bind,ro ${files}`,
    `mount --bind ${volume} ${files}${Object.keys(config.Volumes)[0]}`,
    ...['/proc', '/dev', '/etc/hosts', '/etc/nsswitch.conf'].map(
      path => `mount --rbind ${path} ${files}${path}`,
    ),
  ]
  const start = (...more: string[]) => {
    const command = [
      'chroot',
      `--userspec=${config.User}`,
      files,
      'env',
      '-i',
      ...config.Env,
      ...config.Entrypoint,
      ...config.Cmd,
      ...more,
    ]
    return network.run(0, 'c0ffee', command, {}, mounts.join(' && '))
  }
  network.name(['c0ffee', 0])

  const closed = start('--host', '0.0.0.0')
  assert.equal(await closed.ended(), 1)
  assert.match(closed.output, /give --tls-dir.* --insecure/)
  for (const value of ['before', 'after']) {
    const server = start('--insecure')
    await network.answers(0, 8081, '/health/in-sync', server)
    await write(network.client(['c0ffee:9092']), value, value)
    assert.deepEqual(await read(network.client(['c0ffee:9092']), 'before', 1), ['before'])
    assert.equal(await server.end('SIGTERM'), 0)
  }
})
