# Alert rules for Prometheus. Test changes with: promtool test rules alerts_test.yaml
#
# An upstream's failures are compared with its own responses, because hits would hide them.
# Only inference counts, because health checks and audits say little about what clients get.
# Inference means the clients' POSTs, except those that only describe models. A health check counts only if it cannot connect.
#
# A failing upstream is reported within a few minutes if it gets a request every minute. With one request every
# four minutes, the rules still find an upstream that is down, hung or refusing. A model that sends nothing for
# four minutes counts as hung. Routes that lead to the same URL count under one of them.
#
# Name the job `mayfly`, so that a server that has never started counts as down. A job that loses all its servers
# is reported for a day.
groups:
  - name: mayfly
    rules:
      # A replacement pod is a new instance, or no target at all until it has an address.
      # A job with another name than `mayfly` may have other programs' targets too.
      - alert: MayflyDown
        expr: |
          up{job="mayfly"} == 0
          or up == 0 and on (job, instance) last_over_time(mayfly_uptime_seconds[1d])
          or on (job, namespace) group by (job, namespace) (last_over_time(mayfly_uptime_seconds[1d]))
          unless on (job, namespace) mayfly_uptime_seconds
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ with $labels.instance }}mayfly at {{ . }} cannot be scraped{{ else }}The job {{ $labels.job }} has no running mayfly{{ end }}."
      # Any response proves that the upstream can be connected to.
      - alert: MayflyUpstreamDown
        expr: |
          sum by (job, upstream, route) (increase(mayfly_proxy_route_inference_events_total{event="connect"}[2m]))
          > 0.05 * sum by (job, upstream, route) (increase(mayfly_proxy_route_upstream_responses_total[2m]))
          or sum by (job, upstream, route) (increase(mayfly_proxy_route_inference_events_total{event="connect"}[15m])) > 1.5
          and sum by (job, upstream, route) (increase(mayfly_proxy_route_upstream_responses_total[15m])) == 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.upstream }} cannot be connected to. The log has the cause."
      # An impatient client of a slow model causes a timeout too, so a few prove nothing.
      - alert: MayflyUpstreamHung
        expr: |
          sum by (job, upstream, route) (avg_over_time(mayfly_proxy_route_inference_silence_seconds[2m])) > 0
          and sum by (job, upstream, route) (increase(mayfly_proxy_route_inference_events_total{event="answered"}[2m])) == 0
          and sum by (job, upstream, route) (increase(mayfly_proxy_route_inference_events_total{event="abandoned"}[2m])) > 0
          or sum by (job, upstream, route) (increase(mayfly_proxy_route_inference_events_total{event="timeout"}[2m]))
          > 0.5 * sum by (job, upstream, route) (increase(mayfly_proxy_route_inference_events_total{event="answered"}[2m]))
          or sum by (job, upstream, route) (increase(mayfly_proxy_route_inference_events_total{event="timeout"}[5m])) > 1.5
          and sum by (job, upstream, route) (increase(mayfly_proxy_route_inference_events_total{event="answered"}[5m])) == 0
          or sum by (job, upstream, route) (increase(mayfly_proxy_route_inference_events_total{event="timeout"}[15m])) > 2.5
          and sum by (job, upstream, route) (increase(mayfly_proxy_route_inference_events_total{event="answered"}[15m])) == 0
          or max by (job, upstream, route) (mayfly_proxy_route_inference_silence_seconds) > 120
          and sum by (job, upstream, route) (increase(mayfly_proxy_route_inference_events_total{event="answered"}[2m])) == 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.upstream }} accepts requests, but does not answer in time."
      - alert: MayflyUpstreamRateLimited
        expr: |
          sum by (job, upstream, route) (increase(mayfly_proxy_route_inference_events_total{event="429"}[2m]))
          > 0.05 * sum by (job, upstream, route) (increase(mayfly_proxy_route_inference_events_total{event="answered"}[2m]))
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.upstream }} answers 429. Raise the quota, or lower the load."
      - alert: MayflyUpstreamRefuses
        expr: |
          sum by (job, upstream, route) (increase(mayfly_proxy_route_inference_events_total{event="refused"}[2m]))
          > 0.5 * sum by (job, upstream, route) (increase(mayfly_proxy_route_inference_events_total{event="answered"}[2m]))
          or sum by (job, upstream, route) (increase(mayfly_proxy_route_inference_events_total{event="refused"}[5m]))
          > 0.5 * sum by (job, upstream, route) (increase(mayfly_proxy_route_inference_events_total{event="answered"}[5m]))
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.upstream }} answers most calls with 4xx. Check the API key and the model's name."
      - alert: MayflyUpstreamErrors
        expr: |
          sum by (job, upstream, route) (increase(mayfly_proxy_route_inference_events_total{event="5xx"}[2m]))
          > 0.05 * sum by (job, upstream, route) (increase(mayfly_proxy_route_inference_events_total{event="answered"}[2m]))
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.upstream }} answers with 5xx."
      - alert: MayflyUpstreamBreaksResponses
        expr: |
          sum by (job, upstream, route) (increase(mayfly_proxy_route_inference_events_total{event="broken"}[2m]))
          > 0.05 * sum by (job, upstream, route) (increase(mayfly_proxy_route_inference_events_total{event="answered"}[2m]))
          or sum by (job, upstream, route) (increase(mayfly_proxy_route_inference_events_total{event="cut"}[2m]))
          > 0.05 * sum by (job, upstream, route) (increase(mayfly_proxy_route_inference_events_total{event="answered"}[2m]))
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.upstream }} breaks off its streams or connections."
      - alert: MayflyProxyErrors
        expr: |
          sum by (job, instance) (increase(mayfly_proxy_inference_responses_total{status="5xx"}[2m]))
          > 0.05 * sum by (job, instance) (increase(mayfly_proxy_inference_responses_total[2m]))
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Over 5 % of the responses of {{ $labels.instance }} are 5xx. Its Inference page has the reasons."
      - alert: MayflyMemoryFillsUp
        expr: mayfly_memory_unevictable_bytes > 0.8 * mayfly_memory_limit_bytes
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "Keys that cannot be evicted take over four fifths of the memory of {{ $labels.instance }}. Raise maxmemory, declare the cached keys with a rule that has evict=yes, or use allkeys-lru if all keys are a cache."
      - alert: MayflyWritesRejected
        expr: increase(mayfly_out_of_memory_replies_total[5m]) > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} rejects writes with OOM. Raise maxmemory, declare the cached keys with a rule that has evict=yes, or use allkeys-lru if all keys are a cache."
      - alert: MayflyUnreadableRows
        expr: increase(mayfly_unreadable_rows_total[5m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has rows that HMATRIX or HROWS cannot read. A key is not a hash, or a value is not a number of the requested type."
      # In a cluster, each node of a table's group reports it.
      - alert: MayflyTableStale
        expr: mayfly_table_age_seconds > mayfly_table_max_age_seconds
        labels: { severity: warning }
        annotations:
          summary: "The table {{ $labels.table }} on {{ $labels.instance }} is older than its --max-age. Check the job that loads it."
      - alert: MayflyTableDamaged
        expr: mayfly_table_damaged == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "A part of the table {{ $labels.table }} on {{ $labels.instance }} is missing or damaged. mayfly table status names the version."
      - alert: MayflyTableLoadAbandoned
        expr: mayfly_table_load_abandoned == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "A load of the table {{ $labels.table }} on {{ $labels.instance }} has stopped. What it wrote takes space until the next load or drop."
      # A restart or a rollback reads the version in again, which may take minutes.
      - alert: MayflyTableNoLongerResident
        expr: mayfly_table_resident == 0 and max_over_time(mayfly_table_resident[1d]) == 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The table {{ $labels.table }} on {{ $labels.instance }} was in memory, and is now read from its file, which is slower. Raise maxmemory."
      - alert: MayflyTableRewriteStuck
        expr: mayfly_table_rewrite_failed == 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Erased rows of the table {{ $labels.table }} on {{ $labels.instance }} are hidden, but stay on disk, because a file cannot be rewritten. The log has the cause."
      - alert: MayflyDiskFailing
        expr: mayfly_log_failed == 1 or mayfly_disk_cache_failed == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot write to its disk, which may be full. The log has the cause."
      - alert: MayflyClusterProblem
        expr: mayfly_cluster_problem == 1
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has a problem with its cluster. INFO names it in cluster_problem."
      - alert: MayflyModelChanged
        expr: time() - max by (job, upstream, route) (mayfly_proxy_route_model_change_time_seconds > 0) < 900
        labels: { severity: info }
        annotations:
          summary: "A model at {{ $labels.upstream }} has changed. The log names it. If others there have changed too, run MODELVERSION."
      - alert: MayflyVectorsDiffer
        expr: sum by (job, model) (increase(mayfly_proxy_vector_mismatches_total[15m])) > 10
        labels: { severity: warning }
        annotations:
          summary: "Cached vectors of {{ $labels.model }} differ from new ones. The model has changed, or its replicas are unequal."
