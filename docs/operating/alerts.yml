# Alert rules for Prometheus. runbook.md says what to do about each alert. Replace
# https://example.com/hawser by the address at which your team reads it.
# The summaries look up the name of a peer in hawser_member_info, and use its id if there is none.
groups:
  - name: hawser
    rules:
      # A node that has drained its streams has 5 minutes for its upgrade.
      - alert: HawserNodeMissing
        expr: >-
          up{job="hawser"} == 0 unless on (instance) (
            last_over_time(hawser_info[5m]) and on (cluster, node) label_replace(
              (hawser_stream_drained == 1 unless hawser_stream_drained_here == 1)
              + on (instance) group_left (cluster) hawser_info,
              "node", "$1", "peer", "(.+)"))
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} does not respond"
          runbook_url: https://example.com/hawser/runbook.md#hawsernodemissing
      # The peers that are not among the members, at the nodes whose program has set these.
      - record: hawser:peer_not_member
        expr: >-
          hawser_stream_up and on (instance) hawser_member_info
          unless on (instance, peer) label_replace(hawser_member_info, "peer", "$1", "node", "(.+)")
      # The peers to which each node is not connected, without nodes for which HawserNodeMissing fires.
      - record: hawser:peer_disconnected:count
        expr: >-
          count by (cluster, peer) (
            (hawser_stream_up == 0 unless hawser_stream_drained == 1
              unless on (instance, peer) hawser:peer_not_member)
            + on (instance) group_left (cluster) hawser_info
          ) unless on (cluster, peer) label_replace(
            last_over_time(hawser_info[6h]) and on (instance) up{job="hawser"} == 0,
            "peer", "$1", "node", "(.+)")
      # A node that has lost its network reports all others, but most nodes report that one.
      - alert: HawserPeerDown
        expr: >-
          hawser:peer_disconnected:count
          == on (cluster) group_left max by (cluster) (hawser:peer_disconnected:count)
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: >-
            Node
            {{ with printf "hawser_member_info{node=%q} and on (instance) hawser_info{cluster=%q}" $labels.peer $labels.cluster | query -}}
            {{ first . | label "name" }}{{ else }}{{ $labels.peer }}{{ end }}
            of {{ $labels.cluster }} is not connected to {{ $value }} of its peers
          runbook_url: https://example.com/hawser/runbook.md#hawserpeerdown
      # A voter without Hawser has no stream, and only the leader knows whether it responds.
      # Members whose stream shows a problem are left to the other alerts.
      - alert: HawserVoterMissing
        expr: >-
          hawser_members - hawser_members_working - on (instance) group_left () (
            count by (instance) (
              (hawser_stream_up == 0 or hawser_stream_stalled == 1 or hawser_behind_seconds >= 10)
              unless on (instance, peer) hawser:peer_not_member
              unless on (instance, peer) label_replace(
                hawser_member_info{votes="false"}, "peer", "$1", "node", "(.+)")
            ) or on (instance) hawser_members * 0
          ) > 0 and on (instance) hawser_leads == 1 unless on (instance) hawser_replicas > 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} misses {{ $value }} of the voters to which it has no stream"
          runbook_url: https://example.com/hawser/runbook.md#hawservotermissing
      - alert: HawserAlarm
        expr: hawser_alarm == 1
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: "The Raft of {{ $labels.instance }} has an alarm, and may refuse writes"
          runbook_url: https://example.com/hawser/runbook.md#hawseralarm
      - alert: HawserPeerStalled
        expr: hawser_stream_stalled == 1
        for: 15s
        labels: {severity: warning}
        annotations:
          summary: >-
            Node
            {{ with printf "hawser_member_info{instance=%q, node=%q}" $labels.instance $labels.peer | query -}}
            {{ first . | label "name" }}{{ else }}{{ $labels.peer }}{{ end }}
            acknowledges nothing that {{ $labels.instance }} sends
          runbook_url: https://example.com/hawser/runbook.md#hawserpeerstalled
      # An upgrade does not take that long, and the restart of a node ends its drains.
      - alert: HawserDrainForgotten
        expr: count by (instance) (hawser_stream_drained_here == 1)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has been draining {{ $value }} of its streams for 10 minutes"
          runbook_url: https://example.com/hawser/runbook.md#hawserdrainforgotten
      - alert: HawserRdmaLost
        expr: hawser_stream_fallen_back == 1 unless on (instance, peer) hawser:peer_not_member
        for: 10s
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.instance }} sends to node
            {{ with printf "hawser_member_info{instance=%q, node=%q}" $labels.instance $labels.peer | query -}}
            {{ first . | label "name" }}{{ else }}{{ $labels.peer }}{{ end }}
            over gRPC instead of RDMA
          runbook_url: https://example.com/hawser/runbook.md#hawserrdmalost
      # Each of these fallbacks can be too short for HawserRdmaLost.
      - alert: HawserRdmaFlaps
        expr: >-
          increase(hawser_stream_fallbacks_total[15m]) >= 5
          unless on (instance, peer) hawser:peer_not_member
        labels: {severity: warning}
        annotations:
          summary: >-
            RDMA from {{ $labels.instance }} to node
            {{ with printf "hawser_member_info{instance=%q, node=%q}" $labels.instance $labels.peer | query -}}
            {{ first . | label "name" }}{{ else }}{{ $labels.peer }}{{ end }}
            fails repeatedly
          runbook_url: https://example.com/hawser/runbook.md#hawserrdmaflaps
      - alert: HawserGrpcLost
        expr: hawser_stream_lacks_grpc == 1 unless on (instance, peer) hawser:peer_not_member
        for: 10s
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.instance }} has no gRPC link to node
            {{ with printf "hawser_member_info{instance=%q, node=%q}" $labels.instance $labels.peer | query -}}
            {{ first . | label "name" }}{{ else }}{{ $labels.peer }}{{ end }},
            so a failure of RDMA would stop the stream
          runbook_url: https://example.com/hawser/runbook.md#hawsergrpclost
      # Messages to a node that is stopped, drained or not started yet are lost too, but nothing is wrong.
      - alert: HawserMessagesLost
        expr: >-
          sum by (instance, peer) (
            increase(hawser_messages_lost_total{reason!~"stopped|peer_removed"}[5m])
          ) > 0 and on (instance, peer) (
            increase(hawser_stream_failures_total[5m]) > 0
            or increase(hawser_messages_lost_total{reason="over_peer_limit"}[5m]) > 0
          )
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.instance }} has lost messages to node
            {{ with printf "hawser_member_info{instance=%q, node=%q}" $labels.instance $labels.peer | query -}}
            {{ first . | label "name" }}{{ else }}{{ $labels.peer }}{{ end }}
          runbook_url: https://example.com/hawser/runbook.md#hawsermessageslost
      - alert: HawserMessageTooLarge
        expr: hawser_too_large_message_bytes > 0
        labels: {severity: critical}
        annotations:
          summary: >-
            {{ $labels.instance }} cannot send a message of {{ $value | humanize1024 }}B to node {{ $labels.peer }}; the limit is
            {{ with printf "hawser_too_large_limit_bytes{instance=%q, peer=%q}" $labels.instance $labels.peer | query -}}
            {{ first . | value | humanize1024 }}B{{ end }}. Raise message_bytes_max or the memory of the node with the lower limit.
          runbook_url: https://example.com/hawser/runbook.md#hawsermessagetoolarge
      # Longer than the range, so that a follower which catches up after a restart does not count.
      - alert: HawserQueueFull
        expr: increase(hawser_messages_refused_total{reason=~"queue_.*"}[1m]) > 0
        for: 75s
        labels: {severity: warning}
        annotations:
          summary: >-
            Node
            {{ with printf "hawser_member_info{instance=%q, node=%q}" $labels.instance $labels.peer | query -}}
            {{ first . | label "name" }}{{ else }}{{ $labels.peer }}{{ end }}
            is slower than {{ $labels.instance }}, and the queue is full
          runbook_url: https://example.com/hawser/runbook.md#hawserqueuefull
      - alert: HawserFollowerBehind
        expr: hawser_behind_seconds > 10 and hawser_stream_up == 1 unless on (instance) hawser_replicas > 1
        for: 10s
        labels: {severity: warning}
        annotations:
          summary: >-
            The log of node
            {{ with printf "hawser_member_info{instance=%q, node=%q}" $labels.instance $labels.peer | query -}}
            {{ first . | label "name" }}{{ else }}{{ $labels.peer }}{{ end }}
            has been behind for {{ $value | humanizeDuration }}
          runbook_url: https://example.com/hawser/runbook.md#hawserfollowerbehind
      # Each node counts the groups of the whole cluster. One that is cut off must not decide alone,
      # unless so many nodes are down that the others may not hear of its groups.
      - record: hawser:groups_listed
        expr: >-
          (max by (cluster, condition) (hawser_groups_listed * on (instance) group_left (cluster) hawser_info)
            and on () count(up{job="hawser"} == 0) >= 2)
          or quantile by (cluster, condition) (
            0.5, hawser_groups_listed * on (instance) group_left (cluster) hawser_info)
      # The group that most nodes name first.
      - record: hawser:listed_group:top
        expr: >-
          topk by (cluster, condition) (1, count by (cluster, condition, group) (
            hawser_listed_group_info * on (instance) group_left (cluster) hawser_info))
      - alert: HawserGroupWithoutQuorum
        expr: hawser:groups_listed{condition="no_quorum"} > 0
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: >-
            {{ $labels.cluster }} has no quorum in {{ $value }} of its groups
            {{- with printf "hawser:listed_group:top{cluster=%q, condition=%q}" $labels.cluster $labels.condition | query -}}
            , such as group {{ first . | label "group" }}{{ end }}
          runbook_url: https://example.com/hawser/runbook.md#hawsergroupwithoutquorum
      - alert: HawserGroupWithoutLeader
        expr: hawser:groups_listed{condition="no_leader"} > 0
        for: 10s
        labels: {severity: critical}
        annotations:
          summary: >-
            {{ $labels.cluster }} has no leader in {{ $value }} of its groups
            {{- with printf "hawser:listed_group:top{cluster=%q, condition=%q}" $labels.cluster $labels.condition | query -}}
            , such as group {{ first . | label "group" }}{{ end }}
          runbook_url: https://example.com/hawser/runbook.md#hawsergroupwithoutleader
      - alert: HawserThreadLate
        expr: hawser_thread_late_seconds > 0
        for: 10s
        labels: {severity: warning}
        annotations:
          summary: "Thread {{ $labels.thread }} of {{ $labels.instance }} has not called Deliver for {{ $value | humanizeDuration }}"
          runbook_url: https://example.com/hawser/runbook.md#hawserthreadlate
      - alert: HawserReplicaStuck
        expr: hawser:groups_listed{condition="stuck_replica"} > 0
        for: 10s
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.cluster }} has a stuck replica in {{ $value }} of its groups
            {{- with printf "hawser:listed_group:top{cluster=%q, condition=%q}" $labels.cluster $labels.condition | query -}}
            , such as group {{ first . | label "group" }}{{ end }}
          runbook_url: https://example.com/hawser/runbook.md#hawserreplicastuck
      - alert: HawserOrphanReplica
        expr: hawser:groups_listed{condition="orphan"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.cluster }} has an orphan in {{ $value }} of its groups
            {{- with printf "hawser:listed_group:top{cluster=%q, condition=%q}" $labels.cluster $labels.condition | query -}}
            , such as group {{ first . | label "group" }}{{ end }}
          runbook_url: https://example.com/hawser/runbook.md#hawserorphanreplica
      - alert: HawserCatchUpSlow
        expr: hawser:groups_listed{condition="voter_catches_up"} > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.cluster }} has a voter that is catching up in {{ $value }} of its groups
            {{- with printf "hawser:listed_group:top{cluster=%q, condition=%q}" $labels.cluster $labels.condition | query -}}
            , such as group {{ first . | label "group" }}{{ end }}
          runbook_url: https://example.com/hawser/runbook.md#hawsercatchupslow
      # Has the limits of hawserctl health: a response over a long distance takes some 100 ms.
      - alert: HawserFollowerSlow
        expr: >-
          max without (cause) (hawser_append_slow{cause!="packet_loss"}) == 1 and on (instance, peer) (
            hawser_append_slow{cause=~"disk|rejects_appends"} == 1
            or hawser_append_seconds >= 1
            or (hawser_behind_seconds >= 10 unless on (instance) hawser_replicas > 1))
        for: 10s
        labels: {severity: warning}
        annotations:
          summary: >-
            Node
            {{ with printf "hawser_member_info{instance=%q, node=%q}" $labels.instance $labels.peer | query -}}
            {{ first . | label "name" }}{{ else }}{{ $labels.peer }}{{ end }}
            responds slowly to appends of {{ $labels.instance }}
            {{- range printf "hawser_append_slow{instance=%q, peer=%q} == 1" $labels.instance $labels.peer | query -}}
            : {{ if eq .Labels.cause "rejects_appends" }}it rejects them
            {{- else }}its {{ .Labels.cause }} is slow{{ end }}{{ end }}
          runbook_url: https://example.com/hawser/runbook.md#hawserfollowerslow
      - alert: HawserPacketLoss
        expr: hawser_append_slow{cause="packet_loss"} == 1
        for: 15s
        labels: {severity: warning}
        annotations:
          summary: >-
            The path from {{ $labels.instance }} to node
            {{ with printf "hawser_member_info{instance=%q, node=%q}" $labels.instance $labels.peer | query -}}
            {{ first . | label "name" }}{{ else }}{{ $labels.peer }}{{ end }}
            loses packets
          runbook_url: https://example.com/hawser/runbook.md#hawserpacketloss
      # Needs the figure commit_ms of AdminServer::SetStatus.
      - alert: HawserLeaderSlow
        expr: >-
          hawser_application{name="commit_ms"} > 50 and on (instance) hawser_leads == 1
          unless on (instance) hawser_append_slow == 1
        for: 15s
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} needs {{ $value }} ms to commit an entry, but its followers are fast"
          runbook_url: https://example.com/hawser/runbook.md#hawserleaderslow
      - alert: HawserSnapshotsFail
        expr: increase(hawser_snapshots_total{result="failed"}[15m]) >= 2
        labels: {severity: warning}
        annotations:
          summary: >-
            Snapshots of {{ $labels.instance }} do not arrive at node
            {{ with printf "hawser_member_info{instance=%q, node=%q}" $labels.instance $labels.peer | query -}}
            {{ first . | label "name" }}{{ else }}{{ $labels.peer }}{{ end }}
          runbook_url: https://example.com/hawser/runbook.md#hawsersnapshotsfail
      - alert: HawserConnectionsRefused
        expr: >-
          increase(hawser_connections_refused_total{reason!~"local_stop|peer_stop|replaced|tie_lost|drained|link_error"}[5m]) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} refuses connections: {{ $labels.reason }}"
          runbook_url: https://example.com/hawser/runbook.md#hawserconnectionsrefused
      - alert: HawserCertificateExpires
        expr: (hawser_certificate_expiry_timestamp_seconds - time()) < 7 * 86400
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          runbook_url: https://example.com/hawser/runbook.md#hawsercertificateexpires
