# Alert rules for Prometheus (rule_files). Each says what it means and what to do first; docs/operating/troubleshooting.md has the rest.
# They read metrics of one cluster: with several in one Prometheus, give each a job of its own and group by it.
groups:
  - name: dmq-quorum
    rules:
      - alert: DmqNoController
        expr: (sum(dmq_controller_active) or vector(0)) == 0
        for: 15s
        labels: { severity: critical }
        annotations:
          summary: No metadata node is the controller; nothing can be written.
          runbook: Ask every metadata node GET /health/ready for its reasons; start those that are down. A majority must run and reach each other.
      - alert: DmqTwoControllers
        expr: sum(dmq_controller_active) > 1
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: More than one metadata node says that it is the controller.
          runbook: A controller that is cut off steps down within an election timeout. If this stays, the scrapes mix two clusters, or it is a bug - keep the logs and the data directories.
      - alert: DmqNotReady
        expr: dmq_ready == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is not ready."
          runbook: GET /health/ready at the node tells the reasons.
      - alert: DmqLeaderFlapping
        expr: max(increase(dmq_raft_leader_changes_total[10m])) > 3
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: The controller changed more than three times in ten minutes.
          runbook: Look for slow disks (dmq_disk_slow), long event loop delays and lost connections (dmq_raft_peer_connected); raise kraft.raft.election-timeout-ms only when none of them is the cause.
      - alert: DmqMajorityAtRisk
        expr: count(dmq_raft_peer_contact_age_seconds > 10) >= max(floor((dmq_raft_voters - 1) / 2)) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: So many metadata nodes are silent that the loss of one more stops all writes.
          runbook: Start the missing metadata nodes; dmq quorum tells which they are. One that is gone permanently is replaced with dmq quorum replace.
      - alert: DmqTwoVoters
        expr: max(dmq_raft_voters) == 2
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: The quorum has two voters, and the loss of either stops all changes of metadata.
          runbook: dmq explain names the voter that is missing. Start it, and run dmq quorum add.
      - alert: DmqVoterMissing
        expr: max(dmq_raft_voters_missing) > 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: The quorum has fewer voters than the cluster is configured with.
          runbook: dmq explain names the metadata node and what it waits for. One that was removed returns by dmq quorum add, or is taken out of --voters.
      - alert: DmqStrangerRefused
        expr: max(dmq_strangers) > 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: A process that has the cluster key poses as a node, or belongs to another cluster.
          runbook: dmq explain names it. Stop it. If it runs on a copy of a volume, run dmq clone on that copy.
      - alert: DmqServerDown
        expr: max(dmq_servers{state="DOWN"}) > 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} servers are down."
          runbook: dmq explain names them. Start them, or replace them if they are lost.
      - alert: DmqCannotLoseServer
        expr: max(dmq_servers_needed{when="now"}) > 0
        for: 15m
        labels: { severity: critical }
        annotations:
          summary: The loss of one more server would stop writes or the quorum.
          runbook: Stop and restart nothing. dmq explain names the server that is down or behind, and those that are needed.
      - alert: DmqMetadataNodeBehind
        expr: dmq_raft_behind_seconds > 10
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has lacked committed entries for more than 10 seconds."
          runbook: Look at the disk and the CPU of the node, and at its connection with the controller.
      - alert: DmqPeerDisconnected
        expr: dmq_raft_peer_connected == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has no stream to metadata node {{ $labels.peer }}."
          runbook: Is the process there, and do the two reach each other? The log of the node says why the connection was lost.
      - alert: DmqCommitStalled
        expr: dmq_raft_commit_stalled_seconds > 5
        for: 15s
        labels: { severity: critical }
        annotations:
          summary: The controller has committed nothing for 5 seconds although entries wait.
          runbook: The other metadata nodes answer but do not write; look at their disks, then restart the one that hangs.
      - alert: DmqCommitSlow
        expr: histogram_quantile(0.99, sum by (le) (rate(dmq_raft_commit_latency_seconds_bucket[5m]))) > 0.5
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: One write in a hundred takes more than half a second to commit.
          runbook: Compare dmq_raft_log_write_latency_seconds of the nodes; move the log to a faster disk, or leadership to a node with one (dmq quorum transfer).
      - alert: DmqWritesTimeOut
        expr: sum(rate(dmq_raft_proposals_timed_out_total[5m])) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: Writes are not committed in time (504).
          runbook: See DmqCommitStalled and DmqCommitSlow. What became of these writes is unknown; with an Idempotency-Key they can be repeated.
      - alert: DmqReplicasDisagree
        expr: (max(dmq_metadata_version) == min(dmq_metadata_version)) and on () (max(dmq_metadata_state_hash) != min(dmq_metadata_state_hash))
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: Nodes with the same version of the metadata have different metadata.
          runbook: Compare dmq_metadata_state_hash of the nodes. A storage node fixes itself by a full pull; of a metadata node keep the data directory, then remove it, empty it and add it again.
  - name: dmq-disk
    rules:
      - alert: DmqDiskLow
        expr: dmq_disk_low == 1
        for: 15s
        labels: { severity: critical }
        annotations:
          summary: The disk of {{ $labels.instance }} is nearly full; as controller it refuses writes.
          runbook: Make room on the disk of the data directory. Until then give leadership to a node with room (dmq quorum transfer).
      - alert: DmqDiskFilling
        expr: predict_linear(dmq_disk_free_bytes[1h], 14400) < 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: The disk of {{ $labels.instance }} will be full within four hours.
          runbook: Find what grows. The log of a metadata node is cut behind its snapshots; see DmqSnapshotsFail.
      - alert: DmqDiskSlow
        expr: dmq_disk_slow == 1
        for: 30s
        labels: { severity: warning }
        annotations:
          summary: A write of the Raft log of {{ $labels.instance }} takes longer than half an election timeout.
          runbook: Look at the disk. A controller hands over by itself; a follower delays nobody while a majority is quick.
      - alert: DmqSnapshotsFail
        expr: increase(dmq_snapshots_total{result="failed"}[1h]) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} could not take or take over a snapshot."
          runbook: The log of the node says why; mostly the disk is full. It is tried again.
  - name: dmq-partitions
    rules:
      - alert: DmqPartitionsOffline
        expr: max(dmq_partitions_offline) > 0
        for: 15s
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} partitions have no leader."
          runbook: Start the brokers that are OFFLINE (dmq broker list); those in the elr of a partition hold every committed record of it.
      - alert: DmqPartitionsUnderMinIsr
        expr: max(dmq_partitions_under_min_isr) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} partitions have too few replicas in sync to take writes with acks=all."
          runbook: Start the brokers that are OFFLINE; do not lower min.insync.replicas unless records may be lost.
      - alert: DmqPartitionsUnderReplicated
        expr: max(dmq_partitions_under_replicated) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} partitions lack replicas in sync."
          runbook: Start the brokers that are OFFLINE; if all are ONLINE, look for one whose disk or network is slow.
      - alert: DmqLeadersImbalanced
        expr: max(dmq_partitions_led_by_others) > 0.2 * max(dmq_partitions)
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: More than a fifth of the partitions are not led by their preferred replica.
          runbook: Elect the preferred leaders (POST /api/v1/metadata/elections); until then a few brokers do the work of many.
      - alert: DmqReassignmentStuck
        expr: min_over_time(max(dmq_partitions_reassigning)[6h:5m]) > 0 and (max(dmq_partitions_waiting_to_move) == 0 or max(dmq_partitions_waiting_to_move) >= max(dmq_partitions_waiting_to_move offset 6h))
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Replicas have been moving for six hours without an end.
          runbook: GET /api/v1/metadata/reassignments tells what is left; a target broker that is OFFLINE or full holds it up.
      - alert: DmqMovesHeldUp
        expr: max(dmq_partitions_waiting_to_move) > 0 and max(dmq_partitions_reassigning) == 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} partitions wait to be moved, and none is."
          runbook: dmq reassign throttle tells how many may be moved at a time (0 - they are paused); dmq reassign list names brokers that are waited for.
      - alert: DmqBrokersFenced
        expr: max(dmq_brokers_fenced) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} brokers are fenced."
          runbook: dmq broker list names them and says why; start them, or decommission them if they are gone permanently.
      - alert: DmqDiskMissing
        expr: max(dmq_brokers_disk_missing) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} brokers have started without their disks."
          runbook: dmq explain broker names the partitions that wait. If a volume is not mounted, stop the node, mount it and start again. A new disk is refilled by itself, and the alert then ends.
      - alert: DmqBrokersUnreachable
        expr: max(dmq_brokers_unreachable) > 0
        for: 30s
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} brokers are late with their heartbeats, again and again, and are not fenced."
          runbook: dmq explain broker names the delay. Look at the event loop and the CPU of the broker, and at its network; a long broker.session-timeout-ms keeps a dead one from being fenced.
      - alert: DmqHeartbeatsLate
        expr: sum(increase(dmq_brokers_late_total[10m])) > 5
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: Brokers became UNREACHABLE more than five times in ten minutes; the next delay may fence one.
          runbook: dmq broker list shows who is UNREACHABLE now, dmq history who was fenced for it. Look for pauses (event loop, CPU, disk) there and at the controller, and for a lossy network.
  - name: dmq-sync
    rules:
      - alert: DmqPushFails
        expr: dmq_push_failures > 5
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: The controller cannot bring metadata to broker {{ $labels.broker }}.
          runbook: Does the controller reach the address of the broker, and does the broker have the same cluster key? Its log tells what it refuses.
      - alert: DmqStorageNodeStale
        expr: dmq_push_lag_versions > 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: Broker {{ $labels.broker }} has old metadata for two minutes.
          runbook: If it is OFFLINE, start it; else look at its log for pushes and pulls that fail.
      - alert: DmqHeartbeatsFail
        expr: rate(dmq_storage_heartbeats_total{result="failed"}[5m]) > 0.2
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: Heartbeats of {{ $labels.instance }} fail.
          runbook: Does it reach the controller? After the session timeout the broker is fenced.
      - alert: DmqJournalFull
        expr: dmq_records_unsettled_bytes > 0.75 * dmq_records_unsettled_limit_bytes
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Storage node {{ $labels.instance }} gets records faster than its disk takes them.
          runbook: Producers are slowed down. Is the disk slow, or busy with something else? More storage nodes share the load after dmq rebalance.
      - alert: DmqRecordsDamaged
        expr: dmq_records_damaged_logs > 0
        for: 10m
        labels: { severity: critical }
        annotations:
          summary: Storage node {{ $labels.instance }} has damaged records that no other replica has given back.
          runbook: Its log names the partitions (records.lost). Start the replicas that are away. dmq topic damage shows what is lost permanently.
      - alert: DmqTransactionLost
        expr: dmq_transactions_lost > 0
        for: 15m
        labels: { severity: critical }
        annotations:
          summary: Nobody knows how {{ $value }} transactions on {{ $labels.instance }} have ended, and read_committed consumers wait behind them.
          runbook: The node's log names them (transaction.lost), and so does dmq explain partition. Decide with dmq transaction resolve.
      - alert: DmqRecordsDiskLow
        expr: dmq_records_disk_low == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: Storage node {{ $labels.instance }} refuses records, since its disk is nearly full.
          runbook: Make room, shorten the retention of large topics, or move partitions to other brokers.
      - alert: DmqRecordsDiskFilling
        expr: dmq_records_disk_full_in_seconds < 86400
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: At today's rate the disk of storage node {{ $labels.instance }} is full in {{ $value | humanizeDuration }}.
          runbook: dmq explain broker names the topics that fill it. Shorten their retention, or move partitions to other brokers.
      - alert: DmqCompactionDelayed
        expr: dmq_compaction_delayed_logs > 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: Storage node {{ $labels.instance }} keeps records that compaction is due to remove.
          runbook: dmq explain broker says what it waits for, such as room, an open transaction or a replica that is away.
      - alert: DmqProducersForgotten
        expr: increase(dmq_records_producers_evicted_total[1h]) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: Storage node {{ $labels.instance }} forgets producers before their time. Their retries may be stored twice.
          runbook: Find the program that makes a producer for each record, or give the node more --memory.
      - alert: DmqLogsKept
        expr: dmq_records_kept_logs > 0
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: Storage node {{ $labels.instance }} has records of partitions that the metadata has lost.
          runbook: dmq broker kept-logs shows them. Recover the metadata that has them, or delete them.
      - alert: DmqGroupBehind
        expr: max by (group, topic) (dmq_group_lag_records) > 100000
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: The consumer group {{ $labels.group }} is {{ $value }} records of {{ $labels.topic }} behind.
          runbook: dmq group describe {{ $labels.group }} shows its members, and how old the oldest record is that it has not read.
      - alert: DmqGroupNearsRetention
        expr: max by (group, topic) (dmq_group_retention_used_ratio) >= 0.75 unless on (group, topic) dmq_group_lost_offsets > 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: Retention is about to delete records of {{ $labels.topic }} that the consumer group {{ $labels.group }} has not read.
          runbook: Let its consumers catch up, or raise the topic's retention. dmq explain group {{ $labels.group }} says why it lags.
      - alert: DmqGroupLostRecords
        expr: max by (group, topic) (dmq_group_lost_offsets) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} offsets of {{ $labels.topic }} were deleted before the consumer group {{ $labels.group }} had read them."
          runbook: dmq explain group {{ $labels.group }} names the partitions, and what to do. Delete a group that nobody needs.
      - alert: DmqMirrorBehind
        expr: dmq_mirror_lag_seconds > 60 or dmq_mirror_connected == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The SQL mirror is behind or its database does not answer.
          runbook: Look at the database. The cluster does not need the mirror, and brings it up to date by itself.
  # dmq_queue_info adds the name that its application gave a queue. A controller of release 0.6 lacks it, and raises no alert that has it.
  - name: dmq-queues
    rules:
      # The median, since a key with a slow rate has no available job for a while after each start.
      - alert: DmqQueueBehind
        expr: (max by (queue) (quantile_over_time(0.5, dmq_queue_oldest_available_seconds[10m])) > 900 unless on (queue) (max_over_time(dmq_queue_paused[5m]) == 1 or avg_over_time(dmq_queue_limited[10m]) > 0.5)) * on (queue) group_left (display_name) max by (queue, display_name) (dmq_queue_info)
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: A job of the queue {{ $labels.display_name }} is available, and older than 15 minutes.
          runbook: dmq explain queue '{{ $labels.display_name }}' says whether workers are missing, or a limit is reached.
      - alert: DmqQueueJobHangs
        expr: (max by (queue) (dmq_queue_oldest_running_seconds) > 900 and on (queue) (dmq_queue_at_max_running == 1 or dmq_queue_skipping_jobs > 0)) * on (queue) group_left (display_name) max by (queue, display_name) (dmq_queue_info)
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: A job of the queue {{ $labels.display_name }} has run for over 15 minutes, and others wait or are skipped.
          runbook: dmq job list '{{ $labels.display_name }}' --state running names its worker. If the job hangs, restart that, and give the handler a timeout.
      - alert: DmqQueueKeyBlocked
        expr: (max by (queue) (dmq_queue_stuck_key_seconds) > 900 unless on (queue) (dmq_queue_paused == 1 or avg_over_time(dmq_queue_limited[5m]) > 0.5)) * on (queue) group_left (display_name) max by (queue, display_name) (dmq_queue_info)
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: A key of the queue {{ $labels.display_name }} has kept its jobs waiting for over 15 minutes.
          runbook: dmq explain queue '{{ $labels.display_name }}' names the oldest unfinished job, and what it is doing.
      - alert: DmqQueueHeld
        expr: max by (queue) (dmq_queue_oldest_held_seconds{scope="key"} > 3600 or (dmq_queue_oldest_held_seconds{scope="queue"} > 3600 unless on (queue) increase(dmq_queue_outcomes_total{outcome="accepted"}[1h]) > 0)) * on (queue) group_left (display_name) max by (queue, display_name) (dmq_queue_info)
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: A pause or a hold keeps back a job of the queue {{ $labels.display_name }} that has waited for over an hour.
          runbook: dmq explain queue '{{ $labels.display_name }}' says what is paused or held, and how to resume it.
      - alert: DmqQueueRunsSkipped
        expr: sum by (topic) (increase(dmq_schedule_skipped_runs_total[70m])) > 0
        for: 2h
        labels: { severity: warning }
        annotations:
          summary: The schedule {{ $labels.topic }} has been skipping runs of repeating jobs for two hours.
          runbook: dmq cron list, with the name of its queue, counts them. A run is skipped while the one before is unfinished.
      - alert: DmqQueueJobsDead
        expr: (max by (queue) (dmq_queue_jobs{state="dead"} - ignoring (state) dmq_queue_cancelled_jobs) > max by (queue) (dmq_queue_usual_dead_jobs)) * on (queue) group_left (display_name) max by (queue, display_name) (dmq_queue_info)
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: The queue {{ $labels.display_name }} has {{ $value }} dead jobs.
          runbook: dmq job list '{{ $labels.display_name }}' --state dead shows why. Fix that, and run dmq queue redrive '{{ $labels.display_name }}'.
      - alert: DmqQueueKeysHeldByDeadJobs
        expr: (max by (queue) (dmq_queue_holding_dead_jobs) > 0) * on (queue) group_left (display_name) max by (queue, display_name) (dmq_queue_info)
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: In the queue {{ $labels.display_name }}, {{ $value }} dead jobs hold their keys.
          runbook: dmq explain queue '{{ $labels.display_name }}' names those jobs. No later job of their keys runs until they are retried or removed.
      - alert: DmqQueueLettersUnwritten
        expr: (max by (queue) (dmq_queue_jobs{state="dying"}) > 0) * on (queue) group_left (display_name) max by (queue, display_name) (dmq_queue_info)
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: Dead jobs of the queue {{ $labels.display_name }} wait for their letters.
          runbook: dmq explain queue '{{ $labels.display_name }}' says why they cannot be written.
      - alert: DmqQueueJobsLost
        expr: (max by (queue) (dmq_queue_lost_jobs) > min by (queue) (min_over_time(dmq_queue_lost_jobs[1h]))) * on (queue) group_left (display_name) max by (queue, display_name) (dmq_queue_info)
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: Records of the queue {{ $labels.display_name }} were deleted before their jobs were finished.
          runbook: dmq explain queue '{{ $labels.display_name }}'. Look at retention.bytes, cleanup.policy and dmq.retention.wait.for of its topic.
      - alert: DmqScheduleLate
        expr: max by (topic) (dmq_schedule_late_seconds) > 60 or max by (topic) (dmq_schedule_refused_jobs) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Jobs in the schedule {{ $labels.topic }} are due, and not delivered.
          runbook: dmq explain, with the name of its queue, says why.
      - alert: DmqScheduleNearlyFull
        expr: dmq_schedule_room < 40000
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The schedules at {{ $labels.instance }} have room for only {{ $value }} more jobs and ids.
          runbook: dmq_schedule_jobs and dmq_schedule_taken_ids show who takes it. Shorten the times of unique jobs, or raise --memory.
  - name: dmq-process
    rules:
      - alert: DmqEventLoopBlocked
        expr: nodejs_eventloop_lag_p99_seconds > 0.25
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: The event loop of {{ $labels.instance }} is late by more than a quarter of a second.
          runbook: Is the machine short of CPU, or swapping? Late heartbeats bring elections.
      - alert: DmqTierFails
        expr: dmq_tier_failing_partitions > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot use the bucket of tiered storage. Nothing is evicted, so its disk fills."
          runbook: dmq explain names the cause, and the upload lag.
      - alert: DmqUploadLag
        expr: dmq_partition_upload_lag_seconds > 2 * 3600
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: Records of {{ $labels.topic }}-{{ $labels.partition }} have waited for their upload for over two hours.
          runbook: dmq explain names a cause. If there is none, the partition is written faster than one upload at a time can go.
      - alert: DmqTierDamaged
        expr: dmq_tier_damaged_partitions > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has found objects of tiered storage missing or damaged. Consumers wait at them."
          runbook: Its log names them, as event "tier.lost". Put them back, or see dmq topic damage.
      - alert: DmqCertificateExpires
        expr: dmq_certificate_expiry_timestamp_seconds - time() < 30 * 86400
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: A certificate of {{ $labels.instance }} expires within 30 days. Nobody can connect after that.
          runbook: dmq cert renew, and copy the certificates to the nodes. dmq security shows the certificates of all.
      - alert: DmqCertificateFilesBad
        expr: dmq_certificate_files_bad > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The certificate files of {{ $labels.instance }} are bad. It would not start again.
          runbook: Its log says why, as event "certificate.reloaded".
      - alert: DmqAuditEventsUnstored
        expr: min_over_time(dmq_audit_unstored_events[5m]) > 0 or increase(dmq_audit_dropped_events_total[15m]) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot store its audit events. It serves on, and drops them when too many wait."
          runbook: Its log says why, as event "audit.unstored". dmq explain partition __dmq_audit-0
      - alert: DmqServerErrors
        expr: sum by (instance) (rate(dmq_http_requests_total{status="500"}[5m])) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} answers with 500."
          runbook: Each is a bug, and in the log of the node as event "bug" with its stack. Please report it.
