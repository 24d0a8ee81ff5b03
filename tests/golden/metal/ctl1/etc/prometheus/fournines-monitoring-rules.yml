{
 "groups": [
  {
   "name": "fournines-metal-status",
   "interval": "5s",
   "rules": [
    {
     "alert": "FourninesProblem",
     "expr": "count by (cloud, id, code, subject, host, severity, cause) (fournines_problem{cloud=\"metal\"}) >= on (cloud) group_left count by (cloud) (fournines_status_timestamp_seconds{cloud=\"metal\"} > time() - 900) / 2",
     "annotations": {
      "summary": "{{ with printf \"fournines_problem_info{cloud=%q,id=%q}\" $labels.cloud $labels.id | query }}{{ . | first | label \"summary\" }}{{ end }}",
      "remedy": "{{ with printf \"fournines_problem_info{cloud=%q,id=%q}\" $labels.cloud $labels.id | query }}{{ . | first | label \"remedy\" }}{{ end }}"
     }
    },
    {
     "alert": "FourninesStatusUnknown",
     "expr": "absent(count by (cloud) (fournines_status_timestamp_seconds{cloud=\"metal\"} > time() - 900))",
     "for": "10m",
     "labels": {
      "severity": "page",
      "code": "ALERT-STATUS-UNKNOWN",
      "cloud": "metal"
     },
     "annotations": {
      "summary": "no current status",
      "remedy": "Run nines status, and see nines logs HOST monitoring on a controller."
     }
    },
    {
     "alert": "FourninesDeadMansSwitch",
     "expr": "count by (cloud) (fournines_status_timestamp_seconds{cloud=\"metal\"} > time() - 900)",
     "labels": {
      "severity": "heartbeat"
     }
    }
   ]
  },
  {
   "name": "fournines-metal-trends",
   "interval": "1m",
   "rules": [
    {
     "alert": "FourninesDiskFilling",
     "expr": "(node_filesystem_avail_bytes{cloud=\"metal\",mountpoint!~\"/var/lib/(glance/staging|cinder/conversion|horizon/uploads)\"} / node_filesystem_size_bytes{cloud=\"metal\",mountpoint!~\"/var/lib/(glance/staging|cinder/conversion|horizon/uploads)\"} < 0.1 or node_filesystem_avail_bytes{cloud=\"metal\",mountpoint!~\"/var/lib/(glance/staging|cinder/conversion|horizon/uploads)\"} / node_filesystem_size_bytes{cloud=\"metal\",mountpoint!~\"/var/lib/(glance/staging|cinder/conversion|horizon/uploads)\"} < 0.3 and predict_linear(node_filesystem_avail_bytes{cloud=\"metal\",mountpoint!~\"/var/lib/(glance/staging|cinder/conversion|horizon/uploads)\"}[6h], 86400) < 0) unless on (host) max_over_time(fournines_host_out{cloud=\"metal\"}[2m])",
     "for": "10m",
     "labels": {
      "severity": "ticket",
      "code": "ALERT-DISK-FILLING"
     },
     "annotations": {
      "summary": "{{ $labels.host }}: {{ $labels.mountpoint }} has {{ $value | humanizePercentage }} free",
      "remedy": "Find what grows with nines ssh HOST -- du -xhd2 /var, and delete it or enlarge the file system."
     }
    },
    {
     "alert": "FourninesCapacityLow",
     "expr": "max by (cloud, subject) (fournines_capacity_used{cloud=\"metal\"} / fournines_capacity_limit{cloud=\"metal\"} > 0.9 or fournines_capacity_used{cloud=\"metal\"} / fournines_capacity_limit{cloud=\"metal\"} > 0.6 and predict_linear(fournines_capacity_used{cloud=\"metal\"}[7d], 14 * 86400) > fournines_capacity_limit{cloud=\"metal\"})",
     "for": "10m",
     "labels": {
      "severity": "ticket",
      "code": "ALERT-CAPACITY-LOW"
     },
     "annotations": {
      "summary": "{{ $labels.subject }}: {{ $value | humanizePercentage }} of the safe capacity is used",
      "remedy": "Add disks or compute hosts, or lower quotas. nines alerts shows the figures."
     }
    },
    {
     "alert": "FourninesExporterDown",
     "expr": "up{cloud=\"metal\",host!=\"\",failover=\"\"} == 0 unless on (host) max_over_time(fournines_host_out{cloud=\"metal\"}[2m]) or max by (cloud, job, failover) (up{cloud=\"metal\",failover!=\"\"}) == 0",
     "for": "10m",
     "labels": {
      "severity": "ticket",
      "code": "ALERT-EXPORTER-DOWN"
     },
     "annotations": {
      "summary": "{{ or $labels.host $labels.failover }}: cannot scrape {{ $labels.job }}",
      "remedy": "See nines logs HOST monitoring-agent, then run nines apply."
     }
    },
    {
     "alert": "FourninesNotificationsFailing",
     "expr": "sum by (cloud, integration) (increase(alertmanager_notifications_failed_total{cloud=\"metal\"}[5m])) > 0",
     "for": "10m",
     "labels": {
      "severity": "ticket",
      "code": "ALERT-NOTIFICATIONS-FAILING"
     },
     "annotations": {
      "summary": "notifications by {{ $labels.integration }} fail",
      "remedy": "Run nines alerts --test, and correct services.monitoring.receivers."
     }
    }
   ]
  }
 ]
}