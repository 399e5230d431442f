# Alert rules for servers that Prometheus scrapes under the job name silo-mesh. Most follow the checks of
# `silo-mesh doctor`, which names the cause and the remedy, so that an alert and the command never disagree.
groups:
  - name: silo-mesh
    rules:
      # A stopped server exports nothing, so this rule remembers which server each target was.
      - record: silo_mesh:info:last
        expr: silo_mesh_info or (silo_mesh:info:last unless on (instance) silo_mesh_info)

      # The targets that all running servers of the same mesh take for stopped members.
      - record: silo_mesh:off_duty
        expr: >-
          silo_mesh:info:last and on (mesh, server) label_replace(
            min by (mesh, peer) (silo_mesh_peer_off_duty * on (instance) group_left (mesh) silo_mesh_info) == 1,
            "server", "$1", "peer", "(.+)")

      - alert: SiloMeshServerDown
        expr: (up{job="silo-mesh"} unless on (instance) silo_mesh:off_duty) == 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          description: Check its process and its log. The rights that it holds are out of reach meanwhile.

      - alert: SiloMeshFailure
        expr: silo_mesh_check == 2
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "The check {{ $labels.check }} fails on {{ $labels.instance }}"
          description: Some operations are refused, or soon will be. Run `silo-mesh doctor` there for the remedy.

      - alert: SiloMeshWarning
        expr: silo_mesh_check{check!="versions"} == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The check {{ $labels.check }} warns on {{ $labels.instance }}"
          description: Run `silo-mesh doctor` there for the remedy.

      - alert: SiloMeshUpgradeUnfinished
        expr: silo_mesh_check{check="versions"} == 1
        for: 1d
        labels:
          severity: info
        annotations:
          summary: "{{ $labels.instance }} has peers of another version"
          description: Finish the upgrade, one server at a time.

      - alert: SiloMeshLeaderUnstable
        expr: delta(silo_mesh_raft_term[15m]) > 5
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} sees frequent elections"
          description: Look for long pauses of the event loop, or for a bad connection between the voters.

      - alert: SiloMeshDiskFillingUp
        expr: predict_linear(silo_mesh_disk_free_bytes[1h], 6 * 3600) < 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "The disk of {{ $labels.instance }} will be full within six hours"
          description: Free some space. A server with a full disk refuses writes.
