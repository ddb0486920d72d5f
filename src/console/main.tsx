import { render } from 'preact'
import { startFeed } from './api/feed.ts'
import { App } from './shell/app.tsx'
import { listenToKeys } from './shell/keys.ts'

startFeed()
listenToKeys()
render(<App />, document.body)
