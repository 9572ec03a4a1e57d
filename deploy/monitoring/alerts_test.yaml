# Each series is healthy for ten minutes, with occasional failures, and then has its incident.
rule_files: [alerts.yaml]
tests:
  - interval: 1m
    input_series:
      - series: up{job="mayfly",instance="a:7171"}
        values: 1x10 0x19
      - series: mayfly_uptime_seconds{job="mayfly",instance="a:7171"}
        values: 0+60x10
      - series: up{job="other"}
        values: 0x30
    alert_rule_test:
      - { alertname: MayflyDown, eval_time: 10m }
      - alertname: MayflyDown
        eval_time: 18m
        exp_alerts:
          - exp_labels: { severity: critical, job: "mayfly", instance: "a:7171" }
            exp_annotations:
              summary: "mayfly at a:7171 cannot be scraped."
  # Pods are replaced. One successor never starts beside a healthy replica, one never gets an address,
  # and one starts in a job in which another program is down.
  - interval: 1m
    input_series:
      - series: mayfly_uptime_seconds{job="mayfly",instance="a:7171"}
        values: 0+60x30
      - series: up{job="mayfly",instance="b:7171"}
        values: _x11 0x19
      - series: mayfly_uptime_seconds{job="pods",namespace="stuck",instance="c:7171"}
        values: 0+60x10 stale
      - series: mayfly_uptime_seconds{job="pods",namespace="fine",instance="d:7171"}
        values: 0+60x10 stale
      - series: mayfly_uptime_seconds{job="pods",namespace="fine",instance="e:7171"}
        values: _x12 0+60x18
      - series: up{job="pods",namespace="fine",instance="other:80"}
        values: 0x30
    alert_rule_test:
      - { alertname: MayflyDown, eval_time: 10m }
      - alertname: MayflyDown
        eval_time: 18m
        exp_alerts:
          - exp_labels: { severity: critical, job: "mayfly", instance: "b:7171" }
            exp_annotations:
              summary: "mayfly at b:7171 cannot be scraped."
          - exp_labels: { severity: critical, job: "pods", namespace: "stuck" }
            exp_annotations:
              summary: "The job pods has no running mayfly."
  - interval: 1m
    input_series:
      - series: mayfly_proxy_route_upstream_responses_total{job="mayfly",instance="a:7171",route="/",upstream="http://model"}
        values: 0+100x30
      - series: mayfly_proxy_route_inference_events_total{job="mayfly",instance="a:7171",route="/",upstream="http://model",event="connect"}
        values: 0+1x10 60+50x19
    alert_rule_test:
      - { alertname: MayflyUpstreamDown, eval_time: 10m }
      - alertname: MayflyUpstreamDown
        eval_time: 18m
        exp_alerts:
          - exp_labels: { severity: critical, job: "mayfly", route: "/", upstream: "http://model" }
            exp_annotations:
              summary: "http://model cannot be connected to. The log has the cause."
  - interval: 1m
    input_series:
      - series: mayfly_proxy_route_upstream_responses_total{job="mayfly",instance="a:7171",route="/",upstream="http://model"}
        values: 0x30
      - series: mayfly_proxy_route_inference_events_total{job="mayfly",instance="a:7171",route="/",upstream="http://model",event="connect"}
        values: 0x10 1x3 2x15
    alert_rule_test:
      - { alertname: MayflyUpstreamDown, eval_time: 10m }
      - alertname: MayflyUpstreamDown
        eval_time: 18m
        exp_alerts:
          - exp_labels: { severity: critical, job: "mayfly", route: "/", upstream: "http://model" }
            exp_annotations:
              summary: "http://model cannot be connected to. The log has the cause."
  - interval: 1m
    input_series:
      - series: mayfly_proxy_route_inference_events_total{job="mayfly",instance="a:7171",route="/",upstream="http://model",event="answered"}
        values: 0+100x10 1000x19
      - series: mayfly_proxy_route_inference_silence_seconds{job="mayfly",instance="a:7171",route="/",upstream="http://model"}
        values: 3x30
      - series: mayfly_proxy_route_inference_events_total{job="mayfly",instance="a:7171",route="/",upstream="http://model",event="abandoned"}
        values: 0+1x10 60+50x19
    alert_rule_test:
      - { alertname: MayflyUpstreamHung, eval_time: 10m }
      - alertname: MayflyUpstreamHung
        eval_time: 18m
        exp_alerts:
          - exp_labels: { severity: critical, job: "mayfly", route: "/", upstream: "http://model" }
            exp_annotations:
              summary: "http://model accepts requests, but does not answer in time."
  - interval: 1m
    input_series:
      - series: mayfly_proxy_route_inference_silence_seconds{job="mayfly",instance="a:7171",route="/",upstream="http://model"}
        values: 150x10 210+60x19
      - series: mayfly_proxy_route_inference_events_total{job="mayfly",instance="a:7171",route="/",upstream="http://model",event="answered"}
        values: 0+10x10 100x19
    alert_rule_test:
      - { alertname: MayflyUpstreamHung, eval_time: 10m }
      - alertname: MayflyUpstreamHung
        eval_time: 18m
        exp_alerts:
          - exp_labels: { severity: critical, job: "mayfly", route: "/", upstream: "http://model" }
            exp_annotations:
              summary: "http://model accepts requests, but does not answer in time."
  - interval: 1m
    input_series:
      - series: mayfly_proxy_route_inference_events_total{job="mayfly",instance="a:7171",route="/",upstream="http://model",event="answered"}
        values: 0+100x30
      - series: mayfly_proxy_route_inference_events_total{job="mayfly",instance="a:7171",route="/",upstream="http://model",event="timeout"}
        values: 0+10x10 200+100x19
    alert_rule_test:
      - { alertname: MayflyUpstreamHung, eval_time: 10m }
      - alertname: MayflyUpstreamHung
        eval_time: 18m
        exp_alerts:
          - exp_labels: { severity: critical, job: "mayfly", route: "/", upstream: "http://model" }
            exp_annotations:
              summary: "http://model accepts requests, but does not answer in time."
  # A request arrives only every four minutes.
  - interval: 1m
    input_series:
      - series: mayfly_proxy_route_inference_events_total{job="mayfly",instance="a:7171",route="/",upstream="http://model",event="answered"}
        values: 0x27
      - series: mayfly_proxy_route_inference_events_total{job="mayfly",instance="a:7171",route="/",upstream="http://model",event="timeout"}
        values: 0x3 1x3 2x3 3x3 4x3 5x3 6x3
    alert_rule_test:
      - alertname: MayflyUpstreamHung
        eval_time: 18m
        exp_alerts:
          - exp_labels: { severity: critical, job: "mayfly", route: "/", upstream: "http://model" }
            exp_annotations:
              summary: "http://model accepts requests, but does not answer in time."
  - interval: 1m
    input_series:
      - series: mayfly_proxy_route_inference_events_total{job="mayfly",instance="a:7171",route="/",upstream="http://model",event="answered"}
        values: 0x3 1x3 2x3 3x3 4x3 5x3 6x3
      - series: mayfly_proxy_route_inference_events_total{job="mayfly",instance="a:7171",route="/",upstream="http://model",event="refused"}
        values: 0x3 1x3 2x3 3x3 4x3 5x3 6x3
    alert_rule_test:
      - alertname: MayflyUpstreamRefuses
        eval_time: 18m
        exp_alerts:
          - exp_labels: { severity: warning, job: "mayfly", route: "/", upstream: "http://model" }
            exp_annotations:
              summary: "http://model answers most calls with 4xx. Check the API key and the model's name."
  # One burst of refusals is no incident.
  - interval: 1m
    input_series:
      - series: mayfly_proxy_route_inference_events_total{job="mayfly",instance="a:7171",route="/",upstream="http://model",event="answered"}
        values: 0x3 5x20
      - series: mayfly_proxy_route_inference_events_total{job="mayfly",instance="a:7171",route="/",upstream="http://model",event="refused"}
        values: 0x3 5x20
    alert_rule_test:
      - { alertname: MayflyUpstreamRefuses, eval_time: 8m }
      - { alertname: MayflyUpstreamRefuses, eval_time: 9m }
      - { alertname: MayflyUpstreamRefuses, eval_time: 10m }
  # A single client gives up every 90 s, so some minutes have no timeout.
  - interval: 1m
    input_series:
      - series: mayfly_proxy_route_inference_events_total{job="mayfly",instance="a:7171",route="/",upstream="http://model",event="answered"}
        values: 0+10x10 100x19
      - series: mayfly_proxy_route_inference_events_total{job="mayfly",instance="a:7171",route="/",upstream="http://model",event="timeout"}
        values: 0x11 1 2 2 3 4 4 5 6 6
    alert_rule_test:
      - { alertname: MayflyUpstreamHung, eval_time: 10m }
      - alertname: MayflyUpstreamHung
        eval_time: 18m
        exp_alerts:
          - exp_labels: { severity: critical, job: "mayfly", route: "/", upstream: "http://model" }
            exp_annotations:
              summary: "http://model accepts requests, but does not answer in time."
  - interval: 1m
    input_series:
      - series: mayfly_proxy_route_inference_events_total{job="mayfly",instance="a:7171",route="/",upstream="http://model",event="answered"}
        values: 0+100x30
      - series: mayfly_proxy_route_inference_events_total{job="mayfly",instance="a:7171",route="/",upstream="http://model",event="429"}
        values: 0+1x10 60+50x19
    alert_rule_test:
      - { alertname: MayflyUpstreamRateLimited, eval_time: 10m }
      - alertname: MayflyUpstreamRateLimited
        eval_time: 18m
        exp_alerts:
          - exp_labels: { severity: warning, job: "mayfly", route: "/", upstream: "http://model" }
            exp_annotations:
              summary: "http://model answers 429. Raise the quota, or lower the load."
  - interval: 1m
    input_series:
      - series: mayfly_proxy_route_inference_events_total{job="mayfly",instance="a:7171",route="/",upstream="http://model",event="answered"}
        values: 0+100x30
      - series: mayfly_proxy_route_inference_events_total{job="mayfly",instance="a:7171",route="/",upstream="http://model",event="refused"}
        values: 0+10x10 200+100x19
    alert_rule_test:
      - { alertname: MayflyUpstreamRefuses, eval_time: 10m }
      - alertname: MayflyUpstreamRefuses
        eval_time: 18m
        exp_alerts:
          - exp_labels: { severity: warning, job: "mayfly", route: "/", upstream: "http://model" }
            exp_annotations:
              summary: "http://model answers most calls with 4xx. Check the API key and the model's name."
  - interval: 1m
    input_series:
      - series: mayfly_proxy_route_inference_events_total{job="mayfly",instance="a:7171",route="/",upstream="http://model",event="answered"}
        values: 0+100x30
      - series: mayfly_proxy_route_inference_events_total{job="mayfly",instance="a:7171",route="/",upstream="http://model",event="5xx"}
        values: 0+1x10 60+50x19
    alert_rule_test:
      - { alertname: MayflyUpstreamErrors, eval_time: 10m }
      - alertname: MayflyUpstreamErrors
        eval_time: 18m
        exp_alerts:
          - exp_labels: { severity: critical, job: "mayfly", route: "/", upstream: "http://model" }
            exp_annotations:
              summary: "http://model answers with 5xx."
  - interval: 1m
    input_series:
      - series: mayfly_proxy_route_inference_events_total{job="mayfly",instance="a:7171",route="/",upstream="http://model",event="answered"}
        values: 0+100x30
      - series: mayfly_proxy_route_inference_events_total{job="mayfly",instance="a:7171",route="/",upstream="http://model",event="broken"}
        values: 0+1x10 60+50x19
    alert_rule_test:
      - { alertname: MayflyUpstreamBreaksResponses, eval_time: 10m }
      - alertname: MayflyUpstreamBreaksResponses
        eval_time: 18m
        exp_alerts:
          - exp_labels: { severity: critical, job: "mayfly", route: "/", upstream: "http://model" }
            exp_annotations:
              summary: "http://model breaks off its streams or connections."
  - interval: 1m
    input_series:
      - series: mayfly_proxy_inference_responses_total{job="mayfly",instance="a:7171",status="other"}
        values: 0+100x30
      - series: mayfly_proxy_inference_responses_total{job="mayfly",instance="a:7171",status="5xx"}
        values: 0+1x10 60+50x19
    alert_rule_test:
      - { alertname: MayflyProxyErrors, eval_time: 10m }
      - alertname: MayflyProxyErrors
        eval_time: 18m
        exp_alerts:
          - exp_labels: { severity: warning, job: "mayfly", instance: "a:7171" }
            exp_annotations:
              summary: "Over 5 % of the responses of a:7171 are 5xx. Its Inference page has the reasons."
  - interval: 1m
    input_series:
      - series: mayfly_log_failed{job="mayfly",instance="a:7171"}
        values: 0x10 1x19
    alert_rule_test:
      - { alertname: MayflyDiskFailing, eval_time: 10m }
      - alertname: MayflyDiskFailing
        eval_time: 18m
        exp_alerts:
          - exp_labels: { severity: warning, job: "mayfly", instance: "a:7171" }
            exp_annotations:
              summary: "a:7171 cannot write to its disk, which may be full. The log has the cause."
  - interval: 1m
    input_series:
      - series: mayfly_out_of_memory_replies_total{job="mayfly",instance="a:7171"}
        values: 0x10 3x19
    alert_rule_test:
      - { alertname: MayflyWritesRejected, eval_time: 10m }
      - alertname: MayflyWritesRejected
        eval_time: 12m
        exp_alerts:
          - exp_labels: { severity: critical, job: "mayfly", instance: "a:7171" }
            exp_annotations:
              summary: "a:7171 rejects writes with OOM. Raise maxmemory, declare the cached keys with a rule that has evict=yes, or use allkeys-lru if all keys are a cache."
      - { alertname: MayflyWritesRejected, eval_time: 25m }
  - interval: 1m
    input_series:
      - series: mayfly_memory_unevictable_bytes{job="mayfly",instance="a:7171"}
        values: 79x10 81x19
      - series: mayfly_memory_limit_bytes{job="mayfly",instance="a:7171"}
        values: 100x30
    alert_rule_test:
      - { alertname: MayflyMemoryFillsUp, eval_time: 10m }
      - alertname: MayflyMemoryFillsUp
        eval_time: 13m
        exp_alerts:
          - exp_labels: { severity: warning, job: "mayfly", instance: "a:7171" }
            exp_annotations:
              summary: "Keys that cannot be evicted take over four fifths of the memory of a:7171. Raise maxmemory, declare the cached keys with a rule that has evict=yes, or use allkeys-lru if all keys are a cache."
  - interval: 1m
    input_series:
      - series: mayfly_unreadable_rows_total{job="mayfly",instance="a:7171"}
        values: 5x10 6x19
    alert_rule_test:
      - { alertname: MayflyUnreadableRows, eval_time: 10m }
      - alertname: MayflyUnreadableRows
        eval_time: 12m
        exp_alerts:
          - exp_labels: { severity: warning, job: "mayfly", instance: "a:7171" }
            exp_annotations:
              summary: "a:7171 has rows that HMATRIX or HROWS cannot read. A key is not a hash, or a value is not a number of the requested type."
      - { alertname: MayflyUnreadableRows, eval_time: 25m }
  - interval: 1m
    input_series:
      - series: mayfly_cluster_problem{job="mayfly",instance="a:7171"}
        values: 0x10 1x19
    alert_rule_test:
      - { alertname: MayflyClusterProblem, eval_time: 10m }
      - alertname: MayflyClusterProblem
        eval_time: 18m
        exp_alerts:
          - exp_labels: { severity: warning, job: "mayfly", instance: "a:7171" }
            exp_annotations:
              summary: "a:7171 has a problem with its cluster. INFO names it in cluster_problem."
  - interval: 1m
    input_series:
      - series: mayfly_proxy_route_model_change_time_seconds{job="mayfly",instance="a:7171",route="/",upstream="http://model"}
        values: 0x10 660x19
    alert_rule_test:
      - { alertname: MayflyModelChanged, eval_time: 10m }
      - alertname: MayflyModelChanged
        eval_time: 18m
        exp_alerts:
          - exp_labels: { severity: info, job: "mayfly", route: "/", upstream: "http://model" }
            exp_annotations:
              summary: "A model at http://model has changed. The log names it. If others there have changed too, run MODELVERSION."
  - interval: 1m
    input_series:
      - series: mayfly_proxy_vector_mismatches_total{job="mayfly",instance="a:7171",model="e"}
        values: 0x5 1x4 60x19
    alert_rule_test:
      - { alertname: MayflyVectorsDiffer, eval_time: 10m }
      - alertname: MayflyVectorsDiffer
        eval_time: 18m
        exp_alerts:
          - exp_labels: { severity: warning, job: "mayfly", model: "e" }
            exp_annotations:
              summary: "Cached vectors of e differ from new ones. The model has changed, or its replicas are unequal."
  - interval: 1m
    input_series:
      - series: mayfly_table_age_seconds{job="mayfly",instance="a:7171",db="0",table="users"}
        values: 0+60x19 0+60x5
      - series: mayfly_table_max_age_seconds{job="mayfly",instance="a:7171",db="0",table="users"}
        values: 600x25
      - series: mayfly_table_age_seconds{job="mayfly",instance="a:7171",db="0",table="without_limit"}
        values: 9000+60x25
    alert_rule_test:
      - { alertname: MayflyTableStale, eval_time: 10m }
      - alertname: MayflyTableStale
        eval_time: 11m
        exp_alerts:
          - exp_labels: { severity: warning, job: "mayfly", instance: "a:7171", db: "0", table: "users" }
            exp_annotations:
              summary: "The table users on a:7171 is older than its --max-age. Check the job that loads it."
      - { alertname: MayflyTableStale, eval_time: 21m }
  - interval: 1m
    input_series:
      - series: mayfly_table_damaged{job="mayfly",instance="a:7171",db="0",table="users"}
        values: 0x10 1x5 stale
      - series: mayfly_table_damaged{job="mayfly",instance="a:7171",db="0",table="items"}
        values: 0x25
    alert_rule_test:
      - { alertname: MayflyTableDamaged, eval_time: 10m }
      - alertname: MayflyTableDamaged
        eval_time: 13m
        exp_alerts:
          - exp_labels: { severity: critical, job: "mayfly", instance: "a:7171", db: "0", table: "users" }
            exp_annotations:
              summary: "A part of the table users on a:7171 is missing or damaged. mayfly table status names the version."
      - { alertname: MayflyTableDamaged, eval_time: 18m }
  - interval: 1m
    input_series:
      - series: mayfly_table_load_abandoned{job="mayfly",instance="a:7171",db="0",table="users"}
        values: 0x2 1x2 0x4 1x9 0x5
    alert_rule_test:
      - { alertname: MayflyTableLoadAbandoned, eval_time: 5m }
      - alertname: MayflyTableLoadAbandoned
        eval_time: 18m
        exp_alerts:
          - exp_labels: { severity: warning, job: "mayfly", instance: "a:7171", db: "0", table: "users" }
            exp_annotations:
              summary: "A load of the table users on a:7171 has stopped. What it wrote takes space until the next load or drop."
      - { alertname: MayflyTableLoadAbandoned, eval_time: 22m }
  - interval: 1m
    input_series:
      - series: mayfly_table_resident{job="mayfly",instance="a:7171",db="0",table="users"}
        values: 1x4 0x4 1x4 0x14 1x5
      - series: mayfly_table_resident{job="mayfly",instance="a:7171",db="0",table="too_large"}
        values: 0x35
    alert_rule_test:
      - { alertname: MayflyTableNoLongerResident, eval_time: 9m }
      - { alertname: MayflyTableNoLongerResident, eval_time: 20m }
      - alertname: MayflyTableNoLongerResident
        eval_time: 27m
        exp_alerts:
          - exp_labels: { severity: warning, job: "mayfly", instance: "a:7171", db: "0", table: "users" }
            exp_annotations:
              summary: "The table users on a:7171 was in memory, and is now read from its file, which is slower. Raise maxmemory."
      - { alertname: MayflyTableNoLongerResident, eval_time: 31m }
  - interval: 1m
    input_series:
      - series: mayfly_table_rewrite_failed{job="mayfly",instance="a:7171",db="0",table="users"}
        values: 0x2 1x2 0x4 1x14 0x5
    alert_rule_test:
      - { alertname: MayflyTableRewriteStuck, eval_time: 5m }
      - alertname: MayflyTableRewriteStuck
        eval_time: 23m
        exp_alerts:
          - exp_labels: { severity: warning, job: "mayfly", instance: "a:7171", db: "0", table: "users" }
            exp_annotations:
              summary: "Erased rows of the table users on a:7171 are hidden, but stay on disk, because a file cannot be rewritten. The log has the cause."
      - { alertname: MayflyTableRewriteStuck, eval_time: 27m }
