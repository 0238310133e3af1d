# shellcheck shell=bash
# What docs/OPERATIONS.md#a-production-cluster needs of three hosts, on one machine and without root. A host is a directory under $hosts, and the
# test moves the page's paths into it. $hosts/package has the files of deploy/package.

sudo() {
  [[ $1 != -u ]] || shift 2
  "$@"
}

apt() { mkdir -p etc/headcount var/lib/headcount && cp "$hosts"/package/{cluster.yml,environment} etc/headcount; }

# scp -qr DIRECTORY HOST:NAME
scp() {
  local host=$hosts/${3%:*}
  cp -RL "$2" "$host/${3#*:}"
  sed -i -E "s,/(etc|var/lib)/headcount,$host&," "$host/${3#*:}/cluster.yml"
}

# It starts what the unit would, as a job of the shell.
systemctl() {
  unit() { sed -nE "s,/usr/bin/,,; s,/etc/headcount,$PWD&,; s,^$1=,,p" "$hosts/package/headcount.service"; }
  sh -ac ". $(unit EnvironmentFile); cd $(unit WorkingDirectory); exec $(unit ExecStart)" 2>node.log 1>&2 &
}

psql() { command psql "$superuser" "$@"; }
