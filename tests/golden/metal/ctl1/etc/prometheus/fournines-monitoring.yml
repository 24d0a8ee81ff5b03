{
 "global": {
  "scrape_interval": "1m",
  "scrape_timeout": "30s"
 },
 "rule_files": [
  "/etc/prometheus/fournines-monitoring-rules.yml"
 ],
 "alerting": {
  "alertmanagers": [
   {
    "static_configs": [
     {
      "targets": [
       "10.20.0.11:9093",
       "10.20.0.12:9093",
       "10.20.0.13:9093"
      ]
     }
    ],
    "timeout": "3s"
   }
  ]
 },
 "scrape_configs": [
  {
   "job_name": "fournines",
   "file_sd_configs": [
    {
     "files": [
      "/etc/prometheus/fournines-monitoring-targets.json"
     ]
    }
   ]
  }
 ]
}