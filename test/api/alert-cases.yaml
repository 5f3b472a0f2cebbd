# Cases for `promtool test rules`. Each names every alert that fires, so the healthy case is the twin of the other.
rule_files: [../../deploy/prometheus-rules.yaml]
evaluation_interval: 5m
tests:
  - name: healthy
    interval: 5m
    input_series:
      - { series: 'up{job="leasehold"}', values: 1x600 }
      - { series: leasehold_stops, values: 0x600 }
      - { series: leasehold_backend_failing, values: 1x580 stale }
      - { series: leasehold_removal_oldest_age_seconds, values: 60x600 }
      - { series: 'leasehold_reclaim_seconds_bucket{provider="aws",le="300"}', values: 0+1x600 }
      - { series: 'leasehold_reclaim_seconds_bucket{provider="aws",le="3600"}', values: 0+1x600 }
      - { series: 'leasehold_reclaim_seconds_bucket{provider="aws",le="+Inf"}', values: 0+1x600 }
      - { series: leasehold_orphan_oldest_age_seconds, values: 900x600 }
      - { series: leasehold_review_oldest_age_seconds, values: 900x600 }
      - { series: leasehold_sweep_coverage_complete, values: 1x600 }
      - { series: leasehold_sweep_listed_timestamp_seconds, values: 0+300x600 }
      - { series: leasehold_notification_failures, values: 0x600 }
      - { series: leasehold_notification_set_aside_total, values: 0x10 4x590 }
      - { series: leasehold_freezes, values: 1x200 0x400 }
      - { series: 'leasehold_application_health_status{status="progressing"}', values: 1x600 }
      - { series: leasehold_runner_set_connected, values: 1x600 }
      - { series: leasehold_runner_jobs_waiting, values: 0x570 2x4 0x25 }
      - { series: leasehold_runner_failures_total, values: 0x585 1x14 }
      - { series: leasehold_runner_job_timeouts_total, values: 0x10 1x590 }
    promql_expr_test:
      - { expr: ALERTS, eval_time: 49h, exp_samples: [] }
  - name: everything is wrong
    interval: 5m
    input_series:
      - { series: 'up{job="leasehold"}', values: 0x600 }
      - { series: leasehold_stops, values: 1x600 }
      - { series: leasehold_backend_failing, values: 1x600 }
      - { series: leasehold_removal_oldest_age_seconds, values: 4000x600 }
      - { series: 'leasehold_reclaim_seconds_bucket{provider="aws",le="300"}', values: 0x600 }
      - { series: 'leasehold_reclaim_seconds_bucket{provider="aws",le="3600"}', values: 0+1x600 }
      - { series: 'leasehold_reclaim_seconds_bucket{provider="aws",le="+Inf"}', values: 0+1x600 }
      - { series: leasehold_orphan_oldest_age_seconds, values: 90000x600 }
      - { series: leasehold_review_oldest_age_seconds, values: 90000x600 }
      - { series: leasehold_sweep_coverage_complete, values: 0x600 }
      - { series: leasehold_sweep_listed_timestamp_seconds, values: 0x600 }
      - { series: leasehold_notification_failures, values: 3x600 }
      - { series: leasehold_notification_set_aside_total, values: 0+1x600 }
      - { series: leasehold_freezes, values: 1x400 stale 1x199 }
      - { series: 'leasehold_application_health_status{status="degraded"}', values: 1x600 }
      - { series: leasehold_runner_set_connected, values: 0x600 }
      - { series: leasehold_runner_jobs_waiting, values: 2x600 }
      - { series: leasehold_runner_failures_total, values: 0+1x600 }
      - { series: leasehold_runner_job_timeouts_total, values: 0+1x600 }
    promql_expr_test:
      - { expr: 'count(ALERTS{alertstate="firing"})', eval_time: 49h, exp_samples: [{ labels: '{}', value: 17 }] }
