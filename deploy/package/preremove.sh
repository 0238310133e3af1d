#!/bin/sh
# dpkg says "remove" and rpm "0" unless it is an upgrade. The data and its user stay.
set -e
if [ -d /run/systemd/system ] && { [ "$1" = remove ] || [ "$1" = 0 ]; }; then
  systemctl disable headcount headcount@.service
  systemctl stop headcount 'headcount@*'
fi
