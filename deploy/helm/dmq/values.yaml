# The image that you have built from deploy/Containerfile. Required.
image: ""
# Such as [{ name: registry-login }].
imagePullSecrets: []
# An existing Secret with tls.crt, tls.key and ca.crt: one certificate that names all servers.
tlsSecret: ""
# An existing Secret with the entry cluster.key. Default: the same.
keySecret: ""
# True: a new cluster is open, and every pod that reaches it may read and delete everything. It then needs no tlsSecret.
insecure: false
# Port 9094, with TLS and logins. Clients move there while an open cluster becomes secure.
secondListener: false

# More can be added at any time. Decommission a server before you take it away.
servers: 3
# The first servers form the quorum. It can be raised. Run dmq quorum remove before you lower it.
voters: 3

# Before an upgrade or a rollback stops a pod, a Job checks that no other server is down or behind.
upgradeCheck:
  enabled: true
  # So long it waits for that.
  timeoutSeconds: 60
# How long DNS and your clients cache names. A restarted pod has a new address, so it is not ready, and gets no leadership
# back, until 5 s after this time. 0: nothing caches.
dnsCacheSeconds: 30

# True: a pod waits rather than share a node with another server. False: two may share one, whose loss can then take the quorum.
onePerNode: true
# A label of nodes, such as topology.kubernetes.io/zone. Pods are spread over its values, and each becomes a rack.
# The chart then makes a ClusterRole that may read nodes.
rackLabel: ""

# Of each server. Each storage node uses up to two cores, and needs 256Mi or more; the rest of the server needs as much.
# The certificate must name them: dmq cert create --storage-nodes. Decommission a node before you lower this.
storageNodes: 1
# Of each server. The budgets of its storage nodes follow from the memory.
memory: 1Gi
cpu: 500m
storage:
  size: 100Gi
  className: ""

outside:
  # Gives each server a Service of its own. $(POD_NAME) stands for its name: $(POD_NAME).kafka.example.org:9093
  # Each further storage node adds 10 to the port.
  address: ""
  # With NodePort the port of the address is the node port of the first server, and each further server adds 1.
  type: LoadBalancer
  # An open cluster needs true here too: whoever reaches that address may read and delete everything.
  insecure: false
  # Of these Services. A cloud's load balancer is public unless one of them says otherwise.
  annotations: {}
  labels: {}

# Of the Service at which clients begin.
service:
  annotations: {}
  labels: {}

# Of the Service for the console, which an ingress can lead to.
console:
  annotations: {}
  labels: {}

# Tiered storage. Keys such as AWS_ACCESS_KEY_ID go into envSecret.
tier:
  # Such as s3://events/prod.
  bucket: ""
  # Of a server other than Amazon's.
  endpoint: ""
# An existing account for the servers, for a cloud that gives pods their roles by it.
serviceAccountName: ""

# A CronJob that runs dmq copy.
backup:
  # Such as "0 3 * * *".
  schedule: ""
  # Such as s3://backups/prod.
  to: ""
  # In a secure cluster: dmq user create backup --role viewer --consume '*'
  user: ""
  # An existing Secret with that user's DMQ_SOURCE_PASSWORD, and with AWS_ACCESS_KEY_ID and the like.
  envSecret: ""
  # An existing account, for a cloud that gives pods their roles by it.
  serviceAccountName: ""
  # Required with a user. True: users and ACLs too, and that user needs the role admin. False: a restore brings back none.
  withUsers: null
  # Further options, such as [--keep, 30d].
  args: []
  memory: 1Gi

# For dmq recover. Numbers of pods, such as [0, 3]: ALL SERVERS STOP, and an idle pod gets the volume of each of these.
recoveryPods: []

# For the Prometheus operator.
monitoring:
  podMonitor: false
  # An existing Secret with the username and password of a user with the role viewer.
  loginSecret: ""
  # --set-file monitoring.alerts=docs/alerts.yml
  alerts: ""
  # Of the PodMonitor and the rules. kube-prometheus-stack takes only those with its own: release: NAME.
  labels: {}
  annotations: {}

# Further options, such as DMQ_AUTO_CREATE_TOPICS_ENABLE: "true".
env: {}
# An existing Secret whose entries are further options, such as passwords. Pods read it when they start.
envSecret: ""
podAnnotations: {}
podLabels: {}
priorityClassName: ""
# OpenShift chooses these ids itself: set all three to null there.
securityContext:
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
clusterDomain: cluster.local
nodeSelector: {}
tolerations: []
