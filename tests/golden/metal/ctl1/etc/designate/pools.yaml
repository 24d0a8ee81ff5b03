[
 {
  "name": "default",
  "ns_records": [
   {
    "hostname": "ctl1.fournines.internal.",
    "priority": 1
   },
   {
    "hostname": "ctl2.fournines.internal.",
    "priority": 2
   },
   {
    "hostname": "ctl3.fournines.internal.",
    "priority": 3
   }
  ],
  "nameservers": [
   {
    "host": "10.20.0.11",
    "port": 53
   },
   {
    "host": "10.20.0.12",
    "port": 53
   },
   {
    "host": "10.20.0.13",
    "port": 53
   }
  ],
  "targets": [
   {
    "type": "bind9",
    "masters": [
     {
      "host": "10.20.0.11",
      "port": 5354
     },
     {
      "host": "10.20.0.12",
      "port": 5354
     },
     {
      "host": "10.20.0.13",
      "port": 5354
     }
    ],
    "options": {
     "host": "10.20.0.11",
     "port": 53
    }
   },
   {
    "type": "bind9",
    "masters": [
     {
      "host": "10.20.0.11",
      "port": 5354
     },
     {
      "host": "10.20.0.12",
      "port": 5354
     },
     {
      "host": "10.20.0.13",
      "port": 5354
     }
    ],
    "options": {
     "host": "10.20.0.12",
     "port": 53
    }
   },
   {
    "type": "bind9",
    "masters": [
     {
      "host": "10.20.0.11",
      "port": 5354
     },
     {
      "host": "10.20.0.12",
      "port": 5354
     },
     {
      "host": "10.20.0.13",
      "port": 5354
     }
    ],
    "options": {
     "host": "10.20.0.13",
     "port": 53
    }
   }
  ],
  "catalog_zone": {
   "catalog_zone_fqdn": "catalog.fournines.internal.",
   "catalog_zone_refresh": 60
  },
  "description": "BIND on the controllers (166c34161e3069d5)"
 }
]
