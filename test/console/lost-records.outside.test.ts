import { test } from 'node:test'
import { CHROMIUM, launch, Visit } from '../harness/console/browser.ts'
import { unlessInstalled } from '../harness/installed.ts'
import { RetentionScene } from '../kafka/retention-scene.ts'

test(
  'the console marks a group that has lost records, and one that soon will',
  unlessInstalled(CHROMIUM),
  async () => {
    await using scene = await RetentionScene.start()
    await using browser = await launch()
    await scene.group('billing', 10)
    await scene.group('shipping', 10, { days: 9 })
    await scene.expire('billing')

    await using visit = await Visit.open(browser, scene.cluster.metadata[0]!.url)
    await visit.sees(/but group billing has lost records/, 'h1')
    await visit.go('groups')
    await visit.sees(
      /billing\s+has lost records[\s\S]*990 deleted unread[\s\S]*shipping\s+nears the retention/,
      'main',
    )
    await visit.go('groups/billing')
    await visit.sees(/Lost offsets\s+990[\s\S]*990 offsets were deleted before it had read them/, 'main')
    await visit.isAccessible()
  },
)
