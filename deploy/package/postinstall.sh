#!/bin/sh
# Neither starts nor restarts the node: the first start creates a cluster, and an upgrade goes node by node.
set -e
getent passwd headcount >/dev/null || useradd --system --user-group --home-dir /var/lib/headcount --shell /usr/sbin/nologin headcount
install -d -o headcount -g headcount -m 700 /var/lib/headcount
if [ -d /run/systemd/system ]; then
  systemctl daemon-reload
fi
