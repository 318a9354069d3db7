# pipit-alerts.yml
groups:
  - name: pipit
    rules:
      - alert: PipitDown
        expr: up{job="pipit"} == 0
        for: 1m
      - alert: PipitUnhealthy                 # pipit_health_reason names the cause
        expr: pipit_health_state == 2
        for: 1m
      - alert: PipitNeedsAttention            # the same; no message is refused or lost yet
        expr: pipit_health_state == 1
        for: 15m
      - alert: PipitDiskFullSoon              # within a day, if it goes on like this
        expr: pipit_jetstream_disk_full_seconds < 86400
        for: 30m
      - alert: PipitLostMessages              # damaged data on the disk
        expr: pipit_jetstream_lost_messages > 0
      - alert: PipitStorageAlmostFull
        expr: jetstream_server_total_message_bytes > 0.8 * jetstream_server_max_storage
        for: 10m
      - alert: PipitSlowConsumers             # clients that are closed because they do not read
        expr: increase(gnatsd_varz_slow_consumers[10m]) > 0
      - alert: PipitConsumerBehind
        expr: jetstream_consumer_num_pending > 10000
        for: 15m
      - alert: PipitTooManyConnections
        expr: gnatsd_varz_connections > 0.8 * gnatsd_varz_max_connections
