#!/bin/sh
# ipmitool for fence_ipmilan. -E replaces the agent's empty -P with the password in IPMITOOL_PASSWORD.
exec ipmitool "$@" -E
