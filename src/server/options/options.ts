import { FEATURES } from '../../shared/metadata/features.ts'

/** One option: its sources, the values that it may have, and its purpose. Everything else is derived from this. */
export type OptionSpec = {
  /** The key in a YAML file. */
  readonly key: string
  readonly flag: string
  readonly env: string
  readonly type: 'integer' | 'text' | { readonly oneOf: readonly string[] }
  readonly min?: number
  readonly max?: number
  readonly default?: string | number
  /** Set when the value is never shown, not even if it is wrong, and is refused as a flag. `url`: it is refused only with a password in it. */
  readonly secret?: true | 'url'
  /** Set when the text has several parts with commas between them. A file may give them as a list. */
  readonly list?: true
  /** Set when blank space around the text is a part of it. */
  readonly verbatim?: true
  /** Set when the flag alone means true. */
  readonly isSwitch?: true
  readonly purpose: string
  /** True: `--help` leaves the option out. Only tests need another value than the default. */
  readonly hidden?: true
}

function spec<const Type extends OptionSpec['type']>(
  key: string,
  flag: string,
  type: Type,
  purpose: string,
  rest: Partial<OptionSpec> = {},
): OptionSpec & { type: Type } {
  return { key, flag, env: key.toUpperCase().replaceAll(/[.-]/g, '_'), purpose, ...rest, type }
}

const LEVELS = FEATURES['metadata.version']
const MS = { min: 1, max: 3_600_000 }

/** Every option of `dmq metadata` and `dmq storage`. Values come from flags, then environment, then a YAML file, then the default. */
export const OPTIONS = {
  services: spec('services', 'services', 'text', 'the file that names the nodes of the cluster', {
    env: 'DMQ_SERVICES',
  }),
  nodeId: spec('kraft.node-id', 'node-id', 'integer', 'which of the nodes in services.json this process is', {
    min: 0,
    max: 2 ** 31 - 1,
  }),
  host: spec(
    'server.host',
    'host',
    'text',
    'address to listen on (default: the host that services.json gives)',
  ),
  port: spec(
    'server.port',
    'port',
    'integer',
    'port to listen on (default: the port that services.json gives)',
    { min: 1, max: 65_535 },
  ),
  rack: spec(
    'storage.rack',
    'rack',
    'text',
    'the rack of a storage node (default: the one that services.json gives)',
    { env: 'DMQ_RACK' },
  ),
  hostId: spec(
    'storage.host-id',
    'host-id',
    'integer',
    'of storage nodes that share a machine: the id of the first of them (default: the one that services.json gives, or its own)',
    { env: 'DMQ_HOST_ID', min: 0, max: 2 ** 31 - 1 },
  ),
  allowedHosts: spec(
    'server.allowed-hosts',
    'allowed-hosts',
    'text',
    'more host names that the Host header of a request may have, such as that of a load balancer; comma-separated',
    { list: true },
  ),
  trustedProxies: spec(
    'server.trusted-proxies',
    'trusted-proxies',
    'text',
    "addresses and networks of proxies whose X-Forwarded-For names the caller's address; comma-separated",
    { list: true },
  ),
  dataDir: spec(
    'data.dir',
    'data-dir',
    'text',
    'folder for the data of this node (default: .dmq/<kind>-<id>)',
    { verbatim: true },
  ),
  clusterKeyFile: spec(
    'cluster.key-file',
    'cluster-key-file',
    'text',
    'file with the secret that all nodes of the cluster share',
  ),
  clusterKey: spec('cluster.key', 'cluster-key', 'text', 'the secret itself', { secret: true }),
  tlsDir: spec(
    'tls.dir',
    'tls-dir',
    'text',
    'folder with tls.crt, tls.key and ca.crt of this node, and perhaps cluster.key',
    { env: 'DMQ_TLS_DIR' },
  ),
  secure: spec(
    'secure',
    'secure',
    { oneOf: ['true', 'false'] },
    'whether a new cluster requires TLS encryption and authentication, and enforces ACLs',
    { env: 'DMQ_SECURE', default: 'false', isSwitch: true },
  ),
  insecure: spec(
    'insecure',
    'insecure',
    { oneOf: ['true', 'false'] },
    'whether to serve other machines while the cluster requires no login: anybody who reaches it may then read and delete everything',
    { env: 'DMQ_INSECURE', default: 'false', isSwitch: true },
  ),
  autoJoin: spec(
    'kraft.auto-join',
    'auto-join',
    { oneOf: ['true', 'false'] },
    'whether a metadata node that is new, or has lost its disk, becomes a voter by itself (default: true under dmq server --voters, else false)',
    { env: 'DMQ_AUTO_JOIN', isSwitch: true },
  ),
  voterReplaceDelayMs: spec(
    'kraft.voter-replace-delay-ms',
    'voter-replace-delay-ms',
    'integer',
    'with auto-join, how long the disk of a voter must be silent before an empty one takes its place',
    { env: 'DMQ_VOTER_REPLACE_DELAY_MS', min: 1_000, max: 86_400_000, default: 60_000 },
  ),
  heldClusterId: spec(
    'kraft.held-cluster-id',
    'held-cluster-id',
    'text',
    'the cluster whose records this machine holds: an empty metadata node then founds none, and joins no other. dmq server sets it',
    { env: 'DMQ_HELD_CLUSTER_ID' },
  ),
  pairedVoter: spec(
    'storage.paired-voter',
    'paired-voter',
    'text',
    'host:port of a metadata node on this machine: the storage node is in sync only while that one votes. dmq server sets it',
    { env: 'DMQ_PAIRED_VOTER' },
  ),
  clusterSize: spec(
    'kraft.cluster-size',
    'cluster-size',
    'integer',
    'number of metadata nodes; checked against services.json',
    { min: 1, max: 99 },
  ),
  logStore: spec(
    'log.store',
    'log-store',
    'text',
    'where a metadata node keeps its Raft log: segments, sqlite:PATH (from the data directory), or postgres://user@host/database',
    { default: 'segments', secret: 'url' },
  ),
  mirror: spec(
    'mirror',
    'mirror',
    'text',
    'where the controller mirrors the metadata for SQL: sqlite:PATH or postgres://user@host/database (default: nowhere)',
    { env: 'DMQ_MIRROR', secret: 'url' },
  ),
  datasourceUrl: spec(
    'spring.datasource.url',
    'datasource-url',
    'text',
    'the database of the mirror as a JDBC URL (jdbc:postgresql://… or jdbc:sqlite:PATH); the mirror option goes first',
    { secret: 'url' },
  ),
  datasourceUsername: spec(
    'spring.datasource.username',
    'datasource-username',
    'text',
    'user of the database of the mirror, where its URL names none',
  ),
  datasourcePassword: spec(
    'spring.datasource.password',
    'datasource-password',
    'text',
    'password of that user',
    { secret: true, verbatim: true },
  ),
  mirrorHistoryDays: spec(
    'mirror.history-days',
    'mirror-history-days',
    'integer',
    "retention of the mirror's history table, in days; 0: unlimited",
    { min: 0, max: 36_500, default: 90 },
  ),
  freeBytesMin: spec(
    'log.min-free-bytes',
    'min-free-bytes',
    'integer',
    'minimum of free disk space: below it a metadata node rejects writes, and below twice as much a storage node rejects records',
    { min: 0, max: 2 ** 50, default: 128 * 1024 * 1024 },
  ),
  memoryBytes: spec(
    'storage.memory-bytes',
    'memory',
    'integer',
    "the memory budget of a storage node, which sizes all its buffers and limits (default: the container's limit, or 512MiB)",
    { min: 256 * 1024 * 1024, max: 2 ** 44 },
  ),
  sendfile: spec(
    'storage.sendfile',
    'sendfile',
    { oneOf: ['true', 'false'] },
    'whether fetch responses use zero-copy transfer (sendfile), where the platform has it',
    { default: 'true' },
  ),
  spoilsMemory: spec(
    'storage.spoil-memory',
    'spoil-memory',
    { oneOf: ['true', 'false'] },
    'for tests: whether freed buffers are overwritten, so that a use after free shows',
    { default: 'false', hidden: true },
  ),
  checksJobStore: spec(
    'storage.check-job-store',
    'check-job-store',
    { oneOf: ['true', 'false'] },
    'for tests: whether the memory of each queue is compared with its table after each transaction',
    { default: 'false', hidden: true },
  ),
  hasSmallJobSteps: spec(
    'storage.small-job-steps',
    'small-job-steps',
    { oneOf: ['true', 'false'] },
    'for tests: whether purges and the changes of flows go in steps of very few jobs, and a key is parked after two',
    { default: 'false', hidden: true },
  ),
  timeoutFactor: spec(
    'server.timeout-factor',
    'timeout-factor',
    'integer',
    'for tests: multiplies the timeouts of commits, of logins, and of requests to other nodes and to the bucket',
    { env: 'DMQ_TIMEOUT_FACTOR', min: 1, max: 100, default: 1, hidden: true },
  ),
  snapshotBytes: spec(
    'kraft.snapshot-bytes',
    'snapshot-bytes',
    'integer',
    "bytes of Raft log between two metadata snapshots; at least a quarter of the last snapshot's size",
    { min: 4_096, max: 2 ** 40, default: 16 * 1024 * 1024, hidden: true },
  ),
  firstMetadataVersion: spec(
    'metadata.first-version',
    'first-metadata-version',
    'integer',
    'level of metadata.version that a new cluster begins with; a lower one if nodes of an earlier release are to join',
    { ...LEVELS, default: LEVELS.max },
  ),
  changeRingBytes: spec(
    'metadata.change-ring-bytes',
    'change-ring-bytes',
    'integer',
    'bytes of recent metadata changes that are retained for nodes that catch up; a node that is further behind fetches all metadata',
    { min: 1_024, max: 2 ** 32, default: 16 * 1024 * 1024, hidden: true },
  ),
  electionTimeoutMs: spec(
    'kraft.raft.election-timeout-ms',
    'election-timeout-ms',
    'integer',
    'time without a message from the controller after which a Raft election begins',
    { ...MS, min: 50, default: 750 },
  ),
  electionJitterMs: spec(
    'kraft.raft.election-timeout-jitter-ms',
    'election-timeout-jitter-ms',
    'integer',
    'random part added to each election timeout',
    { ...MS, default: 400 },
  ),
  raftHeartbeatMs: spec(
    'kraft.raft.heartbeat-interval-ms',
    'raft-heartbeat-interval-ms',
    'integer',
    'interval between the heartbeats of the controller to the other metadata nodes',
    { ...MS, default: 100 },
  ),
  sessionTimeoutMs: spec(
    'broker.session-timeout-ms',
    'session-timeout-ms',
    'integer',
    'time without a heartbeat after which a storage node is fenced (OFFLINE)',
    { ...MS, min: 200, default: 6_000 },
  ),
  heartbeatMs: spec(
    'broker.heartbeat-interval-ms',
    'heartbeat-interval-ms',
    'integer',
    'interval between the heartbeats of a storage node to the controller',
    { ...MS, min: 20, default: 1_000 },
  ),
  kafkaPort: spec(
    'kafka.port',
    'kafka-port',
    'integer',
    "port of a storage node's listener for Kafka clients; without it or listeners, the node accepts none",
    { min: 0, max: 65_535 },
  ),
  listeners: spec(
    'listeners',
    'listeners',
    'text',
    'named listeners, as in Kafka: NAME://host:port, comma-separated; a Metadata response has the addresses of the listener that got the request',
    { env: 'KAFKA_LISTENERS', list: true },
  ),
  advertisedListeners: spec(
    'advertised.listeners',
    'advertised-listeners',
    'text',
    'the addresses that clients are given for those listeners, in the same form (default: where the node listens)',
    { env: 'KAFKA_ADVERTISED_LISTENERS', list: true },
  ),
  protocolMap: spec(
    'listener.security.protocol.map',
    'listener-security-protocol-map',
    'text',
    'NAME:PROTOCOL for listeners whose names are none of PLAINTEXT, SSL, SASL_PLAINTEXT and SASL_SSL (default: PLAINTEXT; with --secure: SASL_SSL)',
    { env: 'KAFKA_LISTENER_SECURITY_PROTOCOL_MAP', list: true },
  ),
  saslMechanisms: spec(
    'sasl.enabled.mechanisms',
    'sasl-enabled-mechanisms',
    'text',
    'SASL mechanisms with which clients may authenticate (default: SCRAM-SHA-256, SCRAM-SHA-512, PLAIN, and OAUTHBEARER if there is an issuer)',
    { env: 'KAFKA_SASL_ENABLED_MECHANISMS', list: true },
  ),
  reauthMs: spec(
    'connections.max.reauth.ms',
    'connections-max-reauth-ms',
    'integer',
    'a SASL client must re-authenticate after this time; 0: only when its token expires',
    { env: 'KAFKA_CONNECTIONS_MAX_REAUTH_MS', min: 0, max: 31_536_000_000, default: 0 },
  ),
  clientAuth: spec(
    'ssl.client.auth',
    'ssl-client-auth',
    { oneOf: ['none', 'requested', 'required'] },
    'whether clients of an SSL listener authenticate with a certificate (mTLS). With requested or required, certificates of other CAs than that of dmq cert count too, also over REST. Not set: certificates are requested, and those of other CAs count only with a truststore or mapping rules',
    { env: 'KAFKA_SSL_CLIENT_AUTH' },
  ),
  tlsVersions: spec(
    'ssl.enabled.protocols',
    'ssl-enabled-protocols',
    'text',
    'the versions of TLS that clients may use (default: TLSv1.2, TLSv1.3). The REST port always accepts TLSv1.3, which nodes use',
    { env: 'KAFKA_SSL_ENABLED_PROTOCOLS', list: true },
  ),
  cipherSuites: spec(
    'ssl.cipher.suites',
    'ssl-cipher-suites',
    'text',
    "the cipher suites that clients may use, by Java's or OpenSSL's names (default: those of TLSv1.3, and ECDHE with AES-GCM or ChaCha20)",
    { env: 'KAFKA_SSL_CIPHER_SUITES', list: true },
  ),
  keystore: spec(
    'ssl.keystore.location',
    'ssl-keystore-location',
    'text',
    "a PEM file with the key and the certificates that Kafka's clients see (default: those of --tls-dir)",
    { env: 'KAFKA_SSL_KEYSTORE_LOCATION' },
  ),
  truststore: spec(
    'ssl.truststore.location',
    'ssl-truststore-location',
    'text',
    "a PEM file with the CA certificates that verify Kafka's clients (default: that of --tls-dir)",
    { env: 'KAFKA_SSL_TRUSTSTORE_LOCATION' },
  ),
  principalMappingRules: spec(
    'ssl.principal.mapping.rules',
    'ssl-principal-mapping-rules',
    'text',
    "rules that map the subject of a client's certificate to a principal, as in Kafka (default: its common name)",
    { env: 'KAFKA_SSL_PRINCIPAL_MAPPING_RULES', list: true },
  ),
  oauthKeysUrl: spec(
    'sasl.oauthbearer.jwks.endpoint.url',
    'sasl-oauthbearer-jwks-endpoint-url',
    'text',
    'URL of the public keys (JWKS) that verify OAuth tokens',
    { env: 'KAFKA_SASL_OAUTHBEARER_JWKS_ENDPOINT_URL' },
  ),
  oauthIssuer: spec(
    'sasl.oauthbearer.expected.issuer',
    'sasl-oauthbearer-expected-issuer',
    'text',
    'the issuer that a token must name',
    { env: 'KAFKA_SASL_OAUTHBEARER_EXPECTED_ISSUER' },
  ),
  oauthAudience: spec(
    'sasl.oauthbearer.expected.audience',
    'sasl-oauthbearer-expected-audience',
    'text',
    'a token must name one of these audiences',
    { env: 'KAFKA_SASL_OAUTHBEARER_EXPECTED_AUDIENCE', list: true },
  ),
  oauthSubjectClaim: spec(
    'sasl.oauthbearer.sub.claim.name',
    'sasl-oauthbearer-sub-claim-name',
    'text',
    'the claim of a token that names its principal',
    { env: 'KAFKA_SASL_OAUTHBEARER_SUB_CLAIM_NAME', default: 'sub' },
  ),
  oauthGroupsClaim: spec(
    'sasl.oauthbearer.groups.claim.name',
    'sasl-oauthbearer-groups-claim-name',
    'text',
    'the claim of a token that lists the groups of its user; dots select nested claims',
    { default: 'groups' },
  ),
  oauthGroupRoles: spec(
    'sasl.oauthbearer.group.roles',
    'sasl-oauthbearer-group-roles',
    'text',
    'the roles that those groups give, such as platform=admin,analysts=viewer',
    { list: true },
  ),
  oidcIssuer: spec(
    'oidc.issuer',
    'oidc-issuer',
    'text',
    'the OpenID Connect issuer at which people log in to the console and to dmq login --sso',
    { env: 'DMQ_OIDC_ISSUER' },
  ),
  oidcClientId: spec(
    'oidc.client-id',
    'oidc-client-id',
    'text',
    'the client id of this cluster at that issuer',
    { env: 'DMQ_OIDC_CLIENT_ID' },
  ),
  oidcClientSecret: spec(
    'oidc.client-secret',
    'oidc-client-secret',
    'text',
    'its client secret, if it has one',
    { env: 'DMQ_OIDC_CLIENT_SECRET', secret: true },
  ),
  oidcDeviceClientId: spec(
    'oidc.device-client-id',
    'oidc-device-client-id',
    'text',
    'the client id for dmq login --sso, if terminals have a client of their own (default: oidc.client-id, with its secret)',
    { env: 'DMQ_OIDC_DEVICE_CLIENT_ID' },
  ),
  oidcDeviceClientSecret: spec(
    'oidc.device-client-secret',
    'oidc-device-client-secret',
    'text',
    'the secret of that client, if it has one',
    { env: 'DMQ_OIDC_DEVICE_CLIENT_SECRET', secret: true },
  ),
  oidcRequireRole: spec(
    'oidc.require-role',
    'oidc-require-role',
    { oneOf: ['true', 'false'] },
    'true: only people with a role may log in at the issuer. false: everybody whom it knows. Left out: those with a role, an ACL of their own, or an allowed domain',
    { env: 'DMQ_OIDC_REQUIRE_ROLE', isSwitch: true },
  ),
  oidcAllowedDomains: spec(
    'oidc.allowed-domains',
    'oidc-allowed-domains',
    'text',
    'only people with a verified email address of one of these domains may log in at the issuer; at Google, those of these Workspace domains',
    { env: 'DMQ_OIDC_ALLOWED_DOMAINS', list: true },
  ),
  oidcScopes: spec('oidc.scopes', 'oidc-scopes', 'text', 'the scopes to ask for; some issuers need groups', {
    env: 'DMQ_OIDC_SCOPES',
    list: true,
    default: 'openid,profile,email',
  }),
  oidcUserClaim: spec(
    'oidc.user-claim',
    'oidc-user-claim',
    'text',
    'the claim that names a person, such as email (default: as sasl.oauthbearer.sub.claim.name)',
    { env: 'DMQ_OIDC_USER_CLAIM' },
  ),
  groupDelayMs: spec(
    'group.initial-rebalance-delay-ms',
    'group-initial-rebalance-delay-ms',
    'integer',
    'how long the first rebalance of an empty consumer group waits for more members',
    { ...MS, min: 0, default: 3_000 },
  ),
  groupHeartbeatMs: spec(
    'group.heartbeat-interval-ms',
    'group-heartbeat-interval-ms',
    'integer',
    'heartbeat interval of consumers with group.protocol=consumer (KIP-848)',
    { ...MS, min: 50, default: 5_000 },
  ),
  autoCreateTopics: spec(
    'auto.create.topics.enable',
    'auto-create-topics',
    { oneOf: ['true', 'false'] },
    'whether a missing topic is created automatically when a Kafka client asks for it',
    { default: 'false' },
  ),
  tierBucket: spec(
    'tier.bucket',
    'tier-bucket',
    'text',
    'the bucket for tiered storage, as s3://BUCKET/PREFIX; credentials and region are found as by the AWS CLI',
  ),
  tierEndpoint: spec(
    'tier.endpoint',
    'tier-endpoint',
    'text',
    'the URL of a server with the API of S3, for a bucket that is not at Amazon',
  ),
  tierDir: spec(
    'tier.dir',
    'tier-dir',
    'text',
    'a folder in the place of the bucket, to try tiered storage; all storage nodes must see the same one',
  ),
  retentionCheckMs: spec(
    'log.retention.check.interval.ms',
    'log-retention-check-interval-ms',
    'integer',
    'interval at which a storage node checks for records that retention deletes',
    { env: 'KAFKA_LOG_RETENTION_CHECK_INTERVAL_MS', min: 1, max: 2 ** 31 - 1, default: 30_000 },
  ),
  pairTimeoutMs: spec(
    'storage.pair-timeout-ms',
    'pair-timeout-ms',
    'integer',
    'how long its paired metadata node may be unavailable before a storage node uses another one, until the paired one is back',
    { ...MS, min: 200, default: 60_000, hidden: true },
  ),
  leaderBalanceDelayMs: spec(
    'leader.balance-delay-ms',
    'leader-balance-delay-ms',
    'integer',
    'how long a storage node is ONLINE before a preferred leader election gives it its partitions back; 0: no automatic leader rebalance',
    { min: 0, max: 86_400_000, default: 10_000 },
  ),
  recoveryDelayMs: spec(
    'replica.recovery-delay-ms',
    'replica-recovery-delay-ms',
    'integer',
    'how long a storage node may be OFFLINE before its replicas are reassigned to other nodes; 0: never',
    { min: 0, max: 31_536_000_000, default: 600_000 },
  ),
  movesMax: spec(
    'reassignment.max-moves',
    'reassignment-max-moves',
    'integer',
    'maximum number of concurrent partition reassignments, unless dmq reassign throttle sets another',
    { min: 1, max: 10_000, default: 50 },
  ),
  logLevel: spec(
    'log.level',
    'log-level',
    { oneOf: ['debug', 'info', 'warn', 'error'] },
    'the lowest level that is logged',
    { default: 'info' },
  ),
  logFormat: spec(
    'log.format',
    'log-format',
    { oneOf: ['auto', 'story', 'json'] },
    'human-readable lines, or JSON (auto: human-readable in a terminal)',
    { default: 'auto' },
  ),
} as const satisfies Record<string, OptionSpec>

export type OptionName = keyof typeof OPTIONS
export type Options = {
  readonly [Name in OptionName]: (typeof OPTIONS)[Name]['type'] extends 'integer'
    ? number | null
    : string | null
}
