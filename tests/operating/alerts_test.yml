# Tests of docs/operating/alerts.yml for promtool.
rule_files: [alerts.yml]
evaluation_interval: 5s
tests:
  # An ordinary start: the peer connects after 10 s, and heartbeats have expired until then.
  - interval: 5s
    input_series:
      - {series: 'hawser_info{instance="a", cluster="c", node="1"}', values: '1x22'}
      - {series: 'hawser_stream_up{instance="a", peer="2"}', values: '0 0 1x20'}
      - {series: 'hawser_messages_lost_total{instance="a", peer="2", reason="expired"}', values: '0 3x21'}
      - {series: 'hawser_stream_failures_total{instance="a", peer="2"}', values: '0x22'}
    alert_rule_test:
      - {eval_time: 60s, alertname: HawserPeerDown, exp_alerts: []}
      - {eval_time: 60s, alertname: HawserMessagesLost, exp_alerts: []}
  # A connection breaks for the first time, and messages are lost at once.
  - interval: 15s
    input_series:
      - {series: 'hawser_messages_lost_total{instance="a", peer="2", reason="link_lost"}', values: '0x19 500x40'}
      - {series: 'hawser_messages_lost_total{instance="a", peer="2", reason="expired"}', values: '0x19 7x40'}
      - {series: 'hawser_stream_failures_total{instance="a", peer="2"}', values: '0x19 1x40'}
    alert_rule_test:
      - eval_time: 5m15s
        alertname: HawserMessagesLost
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, peer: 2}
            exp_annotations:
              summary: "a has lost messages to node 2"
              runbook_url: https://example.com/hawser/runbook.md#hawsermessageslost
  # Three nodes miss a voter: a leader without a stream to it, one with a stream, and a follower.
  # Node 4 was removed, and node 5 is a learner.
  - interval: 5s
    input_series:
      - {series: 'hawser_members{job="hawser", instance="a"}', values: '3x22'}
      - {series: 'hawser_members_working{job="hawser", instance="a"}', values: '2x22'}
      - {series: 'hawser_leads{instance="a"}', values: '1x22'}
      - {series: 'hawser_members{instance="b"}', values: '3x22'}
      - {series: 'hawser_members_working{instance="b"}', values: '2x22'}
      - {series: 'hawser_leads{instance="b"}', values: '1x22'}
      - {series: 'hawser_members{instance="c"}', values: '3x22'}
      - {series: 'hawser_members_working{instance="c"}', values: '2x22'}
      - {series: 'hawser_leads{instance="c"}', values: '0x22'}
      - {series: 'hawser_stream_up{instance="a", peer="2"}', values: '1x22'}
      - {series: 'hawser_member_info{instance="a", node="2", name="two"}', values: '1x22'}
      - {series: 'hawser_member_info{instance="a", node="5", votes="false"}', values: '1x22'}
      - {series: 'hawser_stream_up{instance="a", peer="4"}', values: '0x22'}
      - {series: 'hawser_stream_up{instance="a", peer="5"}', values: '0x22'}
      - {series: 'hawser_stream_up{instance="b", peer="3"}', values: '0x22'}
    alert_rule_test:
      - eval_time: 60s
        alertname: HawserVoterMissing
        exp_alerts:
          - exp_labels: {severity: critical, job: hawser, instance: a}
            exp_annotations:
              summary: "a misses 1 of the voters to which it has no stream"
              runbook_url: https://example.com/hawser/runbook.md#hawservotermissing
  # RDMA fails for a minute, and the stream uses gRPC in the meantime.
  - interval: 5s
    input_series:
      - {series: 'hawser_stream_fallen_back{instance="a", peer="2"}', values: '0 0 1x11 0x10'}
      # Node 4 is no member.
      - {series: 'hawser_member_info{instance="b", node="1", name="1"}', values: '1x20'}
      - {series: 'hawser_stream_up{instance="b", peer="4"}', values: '1x20'}
      - {series: 'hawser_stream_fallen_back{instance="b", peer="4"}', values: '1x20'}
    alert_rule_test:
      - {eval_time: 15s, alertname: HawserRdmaLost, exp_alerts: []}
      - eval_time: 30s
        alertname: HawserRdmaLost
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, peer: 2}
            exp_annotations:
              summary: "a sends to node 2 over gRPC instead of RDMA"
              runbook_url: https://example.com/hawser/runbook.md#hawserrdmalost
      - {eval_time: 90s, alertname: HawserRdmaLost, exp_alerts: []}
  # RDMA to node 2 fails every 20 s, and that to node 3 twice. gRPC to node 3 fails for a minute.
  - interval: 20s
    input_series:
      - {series: 'hawser_stream_fallbacks_total{instance="a", peer="2"}', values: '0+1x8 8x60'}
      - {series: 'hawser_stream_fallbacks_total{instance="a", peer="3"}', values: '0 1 2x66'}
      - {series: 'hawser_stream_lacks_grpc{instance="a", peer="3"}', values: '0 1x2 0x10'}
    alert_rule_test:
      - {eval_time: 60s, alertname: HawserRdmaFlaps, exp_alerts: []}
      - eval_time: 160s
        alertname: HawserRdmaFlaps
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, peer: 2}
            exp_annotations:
              summary: "RDMA from a to node 2 fails repeatedly"
              runbook_url: https://example.com/hawser/runbook.md#hawserrdmaflaps
      - {eval_time: 20m, alertname: HawserRdmaFlaps, exp_alerts: []}
      - eval_time: 60s
        alertname: HawserGrpcLost
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, peer: 3}
            exp_annotations:
              summary: "a has no gRPC link to node 3, so a failure of RDMA would stop the stream"
              runbook_url: https://example.com/hawser/runbook.md#hawsergrpclost
      - {eval_time: 100s, alertname: HawserGrpcLost, exp_alerts: []}
  # Summaries have the names of members. Node 4 was removed, and is still a peer.
  - interval: 5s
    input_series:
      - {series: 'hawser_info{instance="a", cluster="c", node="1"}', values: '1x22'}
      - {series: 'hawser_member_info{instance="a", node="2", name="two"}', values: '1x22'}
      - {series: 'hawser_member_info{instance="a", node="3", name="three"}', values: '1x22'}
      - {series: 'hawser_stream_up{instance="a", peer="2"}', values: '1 0x20'}
      - {series: 'hawser_stream_up{instance="a", peer="4"}', values: '1 0x20'}
      - {series: 'hawser_stream_stalled{instance="a", peer="3"}', values: '1x22'}
    alert_rule_test:
      - eval_time: 60s
        alertname: HawserPeerDown
        exp_alerts:
          - exp_labels: {severity: critical, cluster: c, peer: 2}
            exp_annotations:
              summary: "Node two of c is not connected to 1 of its peers"
              runbook_url: https://example.com/hawser/runbook.md#hawserpeerdown
      - eval_time: 60s
        alertname: HawserPeerStalled
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, peer: 3}
            exp_annotations:
              summary: "Node three acknowledges nothing that a sends"
              runbook_url: https://example.com/hawser/runbook.md#hawserpeerstalled
  # A drained stream is not down.
  - interval: 5s
    input_series:
      - {series: 'hawser_info{instance="a", cluster="c", node="1"}', values: '1x22'}
      - {series: 'hawser_stream_up{instance="a", peer="2"}', values: '1 0x20'}
      - {series: 'hawser_stream_drained{instance="a", peer="2"}', values: '0 1x20'}
    alert_rule_test:
      - {eval_time: 60s, alertname: HawserPeerDown, exp_alerts: []}
  # Node a was drained and never resumed. Node b is upgraded: its drain ends with its process.
  - interval: 15s
    input_series:
      - {series: 'hawser_stream_drained_here{instance="a", peer="2"}', values: '0x4 1x60'}
      - {series: 'hawser_stream_drained_here{instance="a", peer="3"}', values: '0x4 1x60'}
      - {series: 'hawser_stream_drained_here{instance="b", peer="1"}', values: '0x4 1x30 _x10 0x20'}
    alert_rule_test:
      - {eval_time: 10m, alertname: HawserDrainForgotten, exp_alerts: []}
      - eval_time: 12m
        alertname: HawserDrainForgotten
        exp_alerts:
          - exp_labels: {severity: warning, instance: a}
            exp_annotations:
              summary: "a has been draining 2 of its streams for 10 minutes"
              runbook_url: https://example.com/hawser/runbook.md#hawserdrainforgotten
  # Node 2 ends, and node 3 loses its network to the others. Prometheus still reaches it.
  - interval: 5s
    input_series:
      - {series: 'up{job="hawser", instance="a"}', values: '1x24'}
      - {series: 'up{job="hawser", instance="b"}', values: '1x4 0x20'}
      - {series: 'hawser_info{instance="a", cluster="c", node="1"}', values: '1x24'}
      - {series: 'hawser_info{instance="b", cluster="c", node="2"}', values: '1x4 stale'}
      - {series: 'hawser_stream_up{instance="a", peer="2"}', values: '1x4 0x20'}
      - {series: 'hawser_stream_up{instance="a", peer="3"}', values: '1x4 0x20'}
    alert_rule_test:
      - eval_time: 60s
        alertname: HawserNodeMissing
        exp_alerts:
          - exp_labels: {severity: critical, job: hawser, instance: b}
            exp_annotations:
              summary: "b does not respond"
              runbook_url: https://example.com/hawser/runbook.md#hawsernodemissing
      - eval_time: 60s
        alertname: HawserPeerDown
        exp_alerts:
          - exp_labels: {severity: critical, cluster: c, peer: 3}
            exp_annotations:
              summary: "Node 3 of c is not connected to 1 of its peers"
              runbook_url: https://example.com/hawser/runbook.md#hawserpeerdown
  # Node 3 loses its network to the others. Prometheus still reaches it.
  - interval: 5s
    input_series:
      - {series: 'hawser_info{instance="a", cluster="c", node="1"}', values: '1x24'}
      - {series: 'hawser_info{instance="b", cluster="c", node="2"}', values: '1x24'}
      - {series: 'hawser_info{instance="c", cluster="c", node="3"}', values: '1x24'}
      - {series: 'hawser_stream_up{instance="a", peer="2"}', values: '1x24'}
      - {series: 'hawser_stream_up{instance="b", peer="1"}', values: '1x24'}
      - {series: 'hawser_stream_up{instance="a", peer="3"}', values: '1x4 0x20'}
      - {series: 'hawser_stream_up{instance="b", peer="3"}', values: '1x4 0x20'}
      - {series: 'hawser_stream_up{instance="c", peer="1"}', values: '1x4 0x20'}
      - {series: 'hawser_stream_up{instance="c", peer="2"}', values: '1x4 0x20'}
    alert_rule_test:
      - eval_time: 60s
        alertname: HawserPeerDown
        exp_alerts:
          - exp_labels: {severity: critical, cluster: c, peer: 3}
            exp_annotations:
              summary: "Node 3 of c is not connected to 2 of its peers"
              runbook_url: https://example.com/hawser/runbook.md#hawserpeerdown
  - interval: 15s
    input_series:
      - {series: 'hawser_too_large_message_bytes{instance="a", peer="2"}', values: '0x4 314572800x4'}
      - {series: 'hawser_too_large_limit_bytes{instance="a", peer="2"}', values: '0x4 268435456x4'}
    alert_rule_test:
      - {eval_time: 1m, alertname: HawserMessageTooLarge, exp_alerts: []}
      - eval_time: 2m
        alertname: HawserMessageTooLarge
        exp_alerts:
          - exp_labels: {severity: critical, instance: a, peer: 2}
            exp_annotations:
              summary: >-
                a cannot send a message of 300MiB to node 2; the limit is 256MiB.
                Raise message_bytes_max or the memory of the node with the lower limit.
              runbook_url: https://example.com/hawser/runbook.md#hawsermessagetoolarge
  # A follower that catches up after a restart fills the queue for a moment. A slow one keeps it full.
  - interval: 15s
    input_series:
      - {series: 'hawser_messages_refused_total{instance="a", peer="2", reason="queue_bytes"}', values: '0x4 90x20'}
      - {series: 'hawser_messages_refused_total{instance="a", peer="3", reason="queue_bytes"}', values: '0x4 9+9x20'}
    alert_rule_test:
      - eval_time: 4m
        alertname: HawserQueueFull
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, peer: 3, reason: queue_bytes}
            exp_annotations:
              summary: "Node 3 is slower than a, and the queue is full"
              runbook_url: https://example.com/hawser/runbook.md#hawserqueuefull
      - {eval_time: 2m15s, alertname: HawserQueueFull, exp_alerts: []}
  - interval: 5s
    input_series:
      - {series: 'hawser_certificate_expiry_timestamp_seconds{instance="a"}', values: '90000x40'}
    alert_rule_test:
      - eval_time: 2m
        alertname: HawserCertificateExpires
        exp_alerts:
          - exp_labels: {severity: warning, instance: a}
            exp_annotations:
              summary: "The certificate of a expires in 1d 0h 58m 0s"
              runbook_url: https://example.com/hawser/runbook.md#hawsercertificateexpires
  # A snapshot that fails once is repeated by Raft. Only repeated failures need an operator.
  - interval: 15s
    input_series:
      - {series: 'hawser_snapshots_total{instance="a", peer="2", result="failed"}', values: '0x4 1x20'}
      - {series: 'hawser_snapshots_total{instance="a", peer="3", result="failed"}', values: '0x4 1 2 3x20'}
    alert_rule_test:
      - eval_time: 3m
        alertname: HawserSnapshotsFail
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, peer: 3, result: failed}
            exp_annotations:
              summary: "Snapshots of a do not arrive at node 3"
              runbook_url: https://example.com/hawser/runbook.md#hawsersnapshotsfail
  # Node 3 is only far away.
  - interval: 5s
    input_series:
      - {series: 'hawser_append_slow{instance="a", peer="2", cause="disk"}', values: '1x40'}
      - {series: 'hawser_append_slow{instance="a", peer="2", cause="network"}', values: '0x40'}
      - {series: 'hawser_append_slow{instance="a", peer="3", cause="network"}', values: '1x40'}
      - {series: 'hawser_append_seconds{instance="a", peer="3", until="response"}', values: '0.13x40'}
    alert_rule_test:
      - eval_time: 2m
        alertname: HawserFollowerSlow
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, peer: 2}
            exp_annotations:
              summary: "Node 2 responds slowly to appends of a: its disk is slow"
              runbook_url: https://example.com/hawser/runbook.md#hawserfollowerslow
  # The Raft has an alarm for a minute, and node 2 rejects appends.
  - interval: 5s
    input_series:
      - {series: 'hawser_alarm{instance="a"}', values: '0 1x12 0x10'}
      - {series: 'hawser_append_slow{instance="a", peer="2", cause="rejects_appends"}', values: '1x20'}
    alert_rule_test:
      - eval_time: 1m
        alertname: HawserAlarm
        exp_alerts:
          - exp_labels: {severity: critical, instance: a}
            exp_annotations:
              summary: "The Raft of a has an alarm, and may refuse writes"
              runbook_url: https://example.com/hawser/runbook.md#hawseralarm
      - {eval_time: 90s, alertname: HawserAlarm, exp_alerts: []}
      - eval_time: 1m
        alertname: HawserFollowerSlow
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, peer: 2}
            exp_annotations:
              summary: "Node 2 responds slowly to appends of a: it rejects them"
              runbook_url: https://example.com/hawser/runbook.md#hawserfollowerslow
  # The path to node 2 loses packets.
  - interval: 5s
    input_series:
      - {series: 'hawser_append_slow{instance="a", peer="2", cause="packet_loss"}', values: '1x40'}
      - {series: 'hawser_append_slow{instance="a", peer="2", cause="disk"}', values: '0x40'}
      - {series: 'hawser_append_seconds{instance="a", peer="2", until="response"}', values: '1.5x40'}
    alert_rule_test:
      - {eval_time: 2m, alertname: HawserFollowerSlow, exp_alerts: []}
      - eval_time: 2m
        alertname: HawserPacketLoss
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, peer: 2, cause: packet_loss}
            exp_annotations:
              summary: "The path from a to node 2 loses packets"
              runbook_url: https://example.com/hawser/runbook.md#hawserpacketloss
  # Node 2 drains its streams, stops, and does not return.
  - interval: 15s
    input_series:
      - {series: 'up{job="hawser", instance="b"}', values: '1 1 0x40'}
      - {series: 'hawser_info{instance="b", cluster="c", node="2"}', values: '1 1 stale'}
      - {series: 'hawser_info{instance="a", cluster="c", node="1"}', values: '1x40'}
      - {series: 'hawser_stream_drained{instance="a", peer="2"}', values: '0 1x40'}
    alert_rule_test:
      - {eval_time: 4m, alertname: HawserNodeMissing, exp_alerts: []}
      - eval_time: 7m
        alertname: HawserNodeMissing
        exp_alerts:
          - exp_labels: {severity: critical, instance: b, job: hawser}
            exp_annotations:
              summary: "b does not respond"
              runbook_url: https://example.com/hawser/runbook.md#hawsernodemissing
  # Group 177 has no leader. Node c is cut off, and so finds no quorum and a follower that is behind.
  - interval: 5s
    input_series:
      - {series: 'hawser_info{instance="a", cluster="kv", node="1"}', values: '1x22'}
      - {series: 'hawser_groups_listed{instance="a", condition="no_leader"}', values: '1x22'}
      - {series: 'hawser_groups_listed{instance="a", condition="no_quorum"}', values: '0x22'}
      - {series: 'hawser_info{instance="b", cluster="kv", node="2"}', values: '1x22'}
      - {series: 'hawser_groups_listed{instance="b", condition="no_leader"}', values: '1x22'}
      - {series: 'hawser_groups_listed{instance="b", condition="no_quorum"}', values: '0x22'}
      - {series: 'hawser_info{instance="c", cluster="kv", node="3"}', values: '1x22'}
      - {series: 'hawser_groups_listed{instance="c", condition="no_leader"}', values: '0x22'}
      - {series: 'hawser_groups_listed{instance="c", condition="no_quorum"}', values: '500x22'}
      - {series: 'hawser_listed_group_info{instance="a", condition="no_leader", group="177", node="0"}', values: '1x22'}
      - {series: 'hawser_thread_late_seconds{instance="b", thread="0"}', values: '0x22'}
      - {series: 'hawser_thread_late_seconds{instance="b", thread="1"}', values: '30x22'}
      - {series: 'hawser_replicas{instance="c"}', values: '500x22'}
      - {series: 'hawser_behind_seconds{instance="c", peer="2"}', values: '40x22'}
      - {series: 'hawser_stream_up{instance="c", peer="2"}', values: '1x22'}
    alert_rule_test:
      - {eval_time: 60s, alertname: HawserGroupWithoutQuorum, exp_alerts: []}
      - {eval_time: 60s, alertname: HawserFollowerBehind, exp_alerts: []}
      - eval_time: 60s
        alertname: HawserGroupWithoutLeader
        exp_alerts:
          - exp_labels: {severity: critical, cluster: kv, condition: no_leader}
            exp_annotations:
              summary: "kv has no leader in 1 of its groups, such as group 177"
              runbook_url: https://example.com/hawser/runbook.md#hawsergroupwithoutleader
      - eval_time: 60s
        alertname: HawserThreadLate
        exp_alerts:
          - exp_labels: {severity: warning, instance: b, thread: 1}
            exp_annotations:
              summary: "Thread 1 of b has not called Deliver for 30s"
              runbook_url: https://example.com/hawser/runbook.md#hawserthreadlate
