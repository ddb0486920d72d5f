// Runs before a server starts, and makes a label of its Kubernetes node its rack. Before Kubernetes 1.35, only the API tells a pod that.

import { existsSync, readFileSync, writeFileSync } from 'node:fs'

// On the server's volume, since kubectl drain and the autoscaler stop at a pod with an emptyDir.
const FILE = '/var/lib/dmq/rack.yaml'
const { NODE_NAME, RACK_LABEL } = process.env

function fail(message) {
  console.error(message)
  process.exit(1)
}

const headers = { authorization: `Bearer ${readFileSync('/etc/kubernetes/token', 'utf8')}` }
const answer = await fetch(`https://kubernetes.default.svc/api/v1/nodes/${NODE_NAME}`, { headers })
if (!answer.ok) fail(`Kubernetes does not show node ${NODE_NAME}: ${await answer.text()}`)

const rack = (await answer.json()).metadata.labels[RACK_LABEL]
if (!rack) fail(`node ${NODE_NAME} has no label ${RACK_LABEL}. Label it, or change rackLabel`)
const options = `storage.rack: ${JSON.stringify(rack)}\n`
// A server must start on a full disk too.
if (!existsSync(FILE) || readFileSync(FILE, 'utf8') !== options) writeFileSync(FILE, options)
