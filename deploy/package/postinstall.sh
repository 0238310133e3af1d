#!/bin/sh
# Neither starts nor restarts the node: the first start creates a cluster, and an upgrade goes node by node.
set -e

# Hosts that share a directory of backups need the same user ID, so all take this one where it is free.
uid=783
if ! getent passwd headcount >/dev/null; then
  if getent passwd $uid >/dev/null; then
    uid=
  fi
  useradd --system ${uid:+--uid $uid} --user-group --home-dir /var/lib/headcount --shell /usr/sbin/nologin headcount
fi
install -d -o headcount -g headcount -m 700 /var/lib/headcount

# dpkg says "configure" without a version at the first installation, and after a purge.
if [ "$1" = configure ] && [ -z "$2" ]; then
  [ -e /etc/headcount/cluster.yml ] || install -m 644 /usr/share/headcount/cluster.yml /etc/headcount
  [ -e /etc/headcount/environment ] || install -m 600 /usr/share/headcount/environment /etc/headcount
fi

if [ -d /run/systemd/system ]; then
  systemctl daemon-reload
fi
