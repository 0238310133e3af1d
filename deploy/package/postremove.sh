#!/bin/sh
# Not even a purge deletes data or keys, of which this host may have the last copy.
set -e

if [ "$1" = purge ]; then
  rm -f /etc/headcount/cluster.yml /etc/headcount/environment
fi

# dpkg says "remove" or "purge", and rpm "0", unless it is an upgrade.
case $1 in remove | purge | 0)
  for dir in /etc/headcount /var/lib/headcount /var/lib/headcount-*; do
    if [ -d "$dir" ] && ! rmdir "$dir" 2>/dev/null; then
      echo "headcount: $dir is kept. It may have keys or user IDs: delete it if no node needs it."
    fi
  done
  ;;
esac
