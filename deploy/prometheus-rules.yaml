# Alert rules for Leasehold. Add this file to `rule_files`, and scrape the coordinator with job_name: leasehold.
groups:
  - name: leasehold
    rules:
      - alert: LeaseholdDown
        expr: absent(up{job="leasehold"} == 1)
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: No coordinator answers, so expired machines are not deleted.
          runbook: docs/guide/alerts.md#leaseholddown
      - alert: LeaseholdDeletionsStopped
        expr: max(leasehold_stops) > 0 or max(leasehold_expiry_paused) > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: Deletions or expiry are stopped. "leasehold status" says why.
          runbook: docs/guide/alerts.md#leaseholddeletionsstopped
      - alert: LeaseholdBackendFailing
        expr: max by (project, backend, work) (leasehold_backend_failing) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: The {{ $labels.work }} of backend {{ $labels.backend }} keep failing. "leasehold status" has the provider's reason.
          runbook: docs/guide/alerts.md#leaseholdbackendfailing
      - alert: LeaseholdFreezeOld
        # The range keeps a coordinator's restart from resetting "for".
        expr: max(max_over_time(leasehold_freezes[15m])) > 0
        for: 1d
        labels: { severity: warning }
        annotations:
          summary: Deletions have been frozen for over a day. See "leasehold freeze --list".
          runbook: docs/guide/alerts.md#leaseholdfreezeold
      - alert: LeaseholdDeletionOverdue
        expr: max(leasehold_removal_oldest_age_seconds) > 3600
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: A deletion was ordered over an hour ago and is not verified. See "leasehold admin removals".
          runbook: docs/guide/alerts.md#leaseholddeletionoverdue
      - alert: LeaseholdDeletionsSlow
        expr: histogram_quantile(0.95, sum by (provider, le) (rate(leasehold_reclaim_seconds_bucket[1h]))) > 900
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: More than 5% of deletions on {{ $labels.provider }} take over 15 minutes.
          runbook: docs/guide/alerts.md#leaseholddeletionsslow
      - alert: LeaseholdOrphanOld
        expr: max(leasehold_orphan_oldest_age_seconds) > 86400
        labels: { severity: warning }
        annotations:
          summary: An orphan has existed for over a day. See "leasehold findings".
          runbook: docs/guide/alerts.md#leaseholdorphanold
      - alert: LeaseholdReviewOverdue
        expr: max(leasehold_review_oldest_age_seconds) > 86400
        labels: { severity: warning }
        annotations:
          summary: A finding has needed review for over a day. See "leasehold status".
          runbook: docs/guide/alerts.md#leaseholdreviewoverdue
      - alert: LeaseholdSweepIncomplete
        expr: min by (project, backend, location, kind) (leasehold_sweep_coverage_complete) == 0
        for: 3h
        labels: { severity: warning }
        annotations:
          summary: Sweeps of {{ $labels.backend }} cannot list {{ $labels.kind }} in {{ $labels.location }}, so leaks there go unseen.
          runbook: docs/guide/alerts.md#leaseholdsweepincomplete
      - alert: LeaseholdSweepStale
        expr: time() - max by (project, backend) (leasehold_sweep_listed_timestamp_seconds) > 2 * 86400
        labels: { severity: warning }
        annotations:
          summary: Backend {{ $labels.backend }} has not been listed for two days.
          runbook: docs/guide/alerts.md#leaseholdsweepstale
      - alert: LeaseholdApplicationDegraded
        expr: max by (application) (leasehold_application_health_status{status="degraded"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Application {{ $labels.application }} is degraded. Run "leasehold swarm status {{ $labels.application }}".
          runbook: docs/guide/alerts.md#leaseholdapplicationdegraded
      - alert: LeaseholdNotificationsFailing
        expr: max by (target) (leasehold_notification_failures) > 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: Notifications to {{ $labels.target }} are failing. See "leasehold notify list".
          runbook: docs/guide/alerts.md#leaseholdnotificationsfailing
      - alert: LeaseholdNotificationsRefused
        expr: max by (target) (increase(leasehold_notification_set_aside_total[1d])) > 0
        labels: { severity: warning }
        annotations:
          summary: Target {{ $labels.target }} refused notifications in the last day, and they are not sent again. See "leasehold notify list".
          runbook: docs/guide/alerts.md#leaseholdnotificationsrefused
  # These need the metrics of "leasehold runners --metrics-port".
  - name: leasehold-runners
    rules:
      - alert: LeaseholdRunnerSetDisconnected
        expr: max by (project, set) (leasehold_runner_set_connected) == 0
        for: 10m
        labels: { severity: critical }
        annotations:
          summary: The job queue of runner set {{ $labels.set }} is not read, so its jobs do not start. See the controller's log.
          runbook: docs/guide/alerts.md#leaseholdrunnersetdisconnected
      - alert: LeaseholdRunnerJobsWaiting
        expr: max by (project, set) (leasehold_runner_jobs_waiting) > 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: Runner set {{ $labels.set }} has had waiting jobs for 30 minutes. Check its max and the cloud's quota.
          runbook: docs/guide/alerts.md#leaseholdrunnerjobswaiting
      - alert: LeaseholdRunnersFailing
        expr: sum by (project, set) (increase(leasehold_runner_failures_total[30m])) >= 3
        labels: { severity: warning }
        annotations:
          summary: Runners of set {{ $labels.set }} keep failing. Run "leasehold runners --check --boot".
          runbook: docs/guide/alerts.md#leaseholdrunnersfailing
      - alert: LeaseholdRunnerJobTimedOut
        expr: sum by (project, set) (increase(leasehold_runner_job_timeouts_total[1h])) > 0
        labels: { severity: warning }
        annotations:
          summary: A job of runner set {{ $labels.set }} was stopped by jobTimeout. The controller's log names it.
          runbook: docs/guide/alerts.md#leaseholdrunnerjobtimedout
