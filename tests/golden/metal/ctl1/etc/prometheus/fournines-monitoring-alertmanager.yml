{
 "route": {
  "receiver": "_nobody",
  "group_by": [
   "cloud",
   "code",
   "severity"
  ],
  "group_wait": "5s",
  "group_interval": "30s",
  "routes": [
   {
    "receiver": "pager",
    "matchers": [
     "severity=\"page\""
    ],
    "repeat_interval": "4h",
    "continue": true
   },
   {
    "receiver": "pager",
    "matchers": [
     "severity=\"ticket\""
    ],
    "repeat_interval": "24h",
    "continue": true
   }
  ]
 },
 "receivers": [
  {
   "name": "_nobody"
  },
  {
   "name": "pager",
   "webhook_configs": [
    {
     "url": "https://pager.example.org/",
     "send_resolved": true,
     "http_config": {}
    }
   ]
  }
 ]
}