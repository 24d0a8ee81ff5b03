"""A guest image that is small enough for a lab, and reports its boot, DHCP lease and disk writes to drills.

It is also Tempest's scenario image: it has SSH, and the commands that Tempest runs in CirrOS.

`image` builds it, and `status` parses its HTTP responses. `inside/` holds the files that run in the guest. They are
copied verbatim and are part of the image's digest, so even a changed comment forces a new image.

    init.sh       prepares the machine; BusyBox's init then runs what `inittab` lists
    dhcp.sh       applies leases
    metadata.sh   fetches the guest's id and host name from Nova's metadata service
    identity.sh   reads them from meta_data.json
    count.sh      increments a counter on disk every second
    status.sh     handles GET /
    write.sh      handles GET /cgi-bin/write
    renew.sh      handles GET /cgi-bin/renew
    disks.sh      handles GET /cgi-bin/disks
    since.sh      measures elapsed time
    ssh.sh        starts Dropbear for one connection
    login.sh      at the first connection: mounts /usr, reads the config drive, installs the keys
    sudo.sh       is `sudo`
    curl.sh       is `curl`
"""
