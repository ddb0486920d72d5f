import { render } from 'preact'
import { startFeed } from './api/feed.ts'
import { finishSignOn } from './api/sign-on.ts'
import { App } from './shell/app.tsx'
import { listenToKeys } from './shell/keys.ts'

void finishSignOn().then(startFeed)
listenToKeys()
render(<App />, document.body)
