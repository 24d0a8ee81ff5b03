{
 "global": {
  "scrape_interval": "30s",
  "scrape_timeout": "30s"
 },
 "scrape_configs": [
  {
   "job_name": "central",
   "static_configs": [
    {
     "targets": [
      "127.0.0.1:9101"
     ]
    }
   ]
  },
  {
   "job_name": "compute",
   "file_sd_configs": [
    {
     "files": [
      "/etc/prometheus/fournines-compute.json"
     ]
    }
   ]
  }
 ]
}
