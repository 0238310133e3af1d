#!/usr/bin/env bash
# Installs the named programs, which the Go toolchain does not provide, if they are missing.
#
#   scripts/deps.sh [postgresql] [compiler] [redis] [etcd] [pgbouncer] [nginx] [haproxy] [syslog-ng] [prometheus] [chromium] [curl] [node] [python] [pip] [mypy] [ext4] [faketime] [strace] [minio]
#                   [servers] [redis-clients] [pyflakes] [jq]
#
#   postgresql  PostgreSQL's server programs: for `headcount dev` and the tests
#   compiler    a C compiler: for the race detector
#   redis       redis-server: to measure beside it
#   etcd        etcd: to measure the cluster beside it
#   pgbouncer   PgBouncer: to test the copy through a pooler
#   nginx, haproxy  to test clients through proxies
#   syslog-ng   to test the shipper of the manual
#   prometheus  Prometheus and promtool: to test the metrics, alerts and dashboard
#   chromium    to test the console
#   curl        to run the lines that the console and the tutorial offer
#   jq          to run the recipes of the manual
#   node        Node.js 26 with npm: to run its client and to check types. It is only checked for, because Debian's is older
#   python      to run its client
#   pip         Debian's pip and setuptools: to install the Python client without a network
#   mypy, pyflakes  to check the Python client, and the programs that test it
#   servers     uWSGI, Gunicorn, gevent and uvicorn: to test the Python client inside them
#   redis-clients  redis-py and node-redis: to measure the clients beside them
#   ext4        mkfs.ext4: to test full disks and power loss
#   faketime    libfaketime: to give PostgreSQL a wrong clock
#   strace      to give a node a slow disk
#   minio       MinIO: to test S3. It goes to ~/.cache/headcount, without root
#
# Without arguments: postgresql. Touches nothing that is already there. Needs
# apt-get, and root or sudo; ends with status 1 and a word on what to install
# by hand where it has neither.
set -euo pipefail

# The server programs of Debian's packages are not in PATH: look there too.
postgresql_present() {
  command -v initdb >/dev/null && command -v postgres >/dev/null && return
  local initdb
  for initdb in /usr/lib/postgresql/*/bin/initdb; do
    [[ -x "$initdb" && -x "${initdb%/initdb}/postgres" ]] && return
  done
  return 1
}

compiler_present() {
  command -v gcc >/dev/null || command -v clang >/dev/null
}

give_up() {
  echo "deps: $1" >&2
  exit 1
}

# as_root COMMAND...: sudo asks for a password only where somebody can type it.
as_root() {
  if [[ $(id -u) -eq 0 ]]; then
    "$@"
  elif ! command -v sudo >/dev/null; then
    return 1
  elif [[ -t 0 ]]; then
    sudo "$@"
  else
    sudo -n "$@"
  fi
}

updated=no
# apt_install WHAT PACKAGE...
apt_install() {
  local what=$1
  shift
  command -v apt-get >/dev/null ||
    give_up "$what is missing, and there is no apt-get here: install it with this system's package tool"
  as_root true 2>/dev/null ||
    give_up "$what is missing, and installing it needs root: run  sudo apt-get install $*"
  echo "deps: installing $what ($*)"
  if [[ $updated == no ]]; then
    as_root apt-get update -qq || echo "deps: apt-get update failed; going on with the package lists that are here" >&2
    updated=yes
  fi
  local said
  said=$(as_root env DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "$@" 2>&1) || {
    printf '%s\n' "$said" >&2
    give_up "apt-get could not install $*; its words are above"
  }
}

install_postgresql() {
  postgresql_present && return
  # Debian's package would create a cluster on port 5432 and start it at every
  # boot. Only the programs are wanted here, so it is told not to.
  local settings=/etc/postgresql-common/createcluster.conf
  if [[ ! -e $settings ]]; then
    apt_install "PostgreSQL's common files" postgresql-common
    if [[ -e $settings ]]; then
      as_root sed -i -E 's/^#?\s*create_main_cluster\s*=.*/create_main_cluster = false/' "$settings"
    fi
  fi
  apt_install "PostgreSQL's server" postgresql
  postgresql_present || give_up "PostgreSQL's server programs are still not found in PATH or /usr/lib/postgresql/*/bin"
}

install_compiler() {
  compiler_present && return
  apt_install "a C compiler" gcc libc6-dev
}

# Debian's package would start a server, now and at every boot. Only the program
# is wanted: policy-rc.d tells the package not to start it, as Debian's policy has
# it, and is taken away again.
# install_program WHAT PROGRAM PACKAGE, whose service has the program's name
install_program() {
  command -v "$2" >/dev/null || [[ -x /usr/sbin/$2 ]] && return
  local policy=/usr/sbin/policy-rc.d ours=no
  if as_root true 2>/dev/null && [[ -d ${policy%/*} && ! -e $policy ]]; then
    printf '#!/bin/sh\nexit 101\n' | as_root tee "$policy" >/dev/null
    as_root chmod 755 "$policy"
    ours=yes
  fi
  # In a subshell, so that giving up leaves no policy behind.
  local status=0
  (apt_install "$1" "${@:3}") || status=$?
  [[ $ours == no ]] || as_root rm -f "$policy"
  [[ $status -eq 0 ]] || exit "$status"
  if command -v update-rc.d >/dev/null; then
    as_root update-rc.d "$2" disable >/dev/null 2>&1 || true # nothing to disable
  fi
}

# These packages have only the programs, and start no service.
install_servers() {
  [[ -x /usr/bin/uwsgi_python3 && -x /usr/bin/gunicorn && -x /usr/bin/uvicorn && -d /usr/lib/python3/dist-packages/gevent ]] && return
  apt_install "Python's web servers" uwsgi-core uwsgi-plugin-python3 gunicorn python3-gevent uvicorn
}

# Debian has no MinIO. conda-forge's takes seconds; building it takes minutes, but needs only Go.
# internal/testenv/minio looks for it in the same place.
install_minio() {
  local prefix=$HOME/.cache/headcount/minio
  command -v minio >/dev/null || [[ -x $prefix/bin/minio ]] && return
  echo "deps: installing MinIO in $prefix"
  if command -v micromamba >/dev/null && micromamba create -q -y -p "$prefix" -c conda-forge minio-server; then
    return
  fi
  CGO_ENABLED=0 GOBIN=$prefix/bin go install github.com/minio/minio@v0.0.0-20260212201848-7aac2a2c5b7c ||
    give_up "MinIO could not be built: put the program minio in PATH"
}

# internal/testenv asks for the same release.
check_node() {
  local release=26 found
  found=$(node --version 2>/dev/null) || found=none
  if ! [[ $found =~ ^v([0-9]+) && ${BASH_REMATCH[1]} -ge $release ]] || ! command -v npm >/dev/null; then
    give_up "Node.js $release or later with npm is missing (found: $found): install it from https://nodejs.org, and put it in PATH"
  fi
}

[[ $# -gt 0 ]] || set -- postgresql
for wanted in "$@"; do
  case $wanted in
    postgresql) install_postgresql ;;
    compiler) install_compiler ;;
    redis) install_program Redis redis-server redis-server ;;
    etcd) install_program etcd etcd etcd-server ;;
    pgbouncer) install_program PgBouncer pgbouncer pgbouncer ;;
    nginx) install_program nginx nginx nginx ;;
    haproxy) install_program HAProxy haproxy haproxy ;;
    syslog-ng) install_program syslog-ng syslog-ng syslog-ng-core syslog-ng-mod-http ;;
    prometheus) install_program Prometheus prometheus prometheus ;;
    chromium) command -v chromium >/dev/null || apt_install Chromium chromium ;;
    curl) command -v curl >/dev/null || apt_install curl curl ;;
    jq) command -v jq >/dev/null || apt_install jq jq ;;
    node) check_node ;;
    python) command -v python3 >/dev/null || apt_install Python python3 ;;
    pip) /usr/bin/python3 -c 'import setuptools, wheel, pip' 2>/dev/null || apt_install pip python3-pip python3-setuptools python3-wheel ;;
    mypy) command -v mypy >/dev/null || apt_install mypy mypy ;;
    pyflakes) command -v pyflakes3 >/dev/null || apt_install pyflakes pyflakes3 ;;
    servers) install_servers ;;
    redis-clients) [[ -d /usr/lib/python3/dist-packages/redis && -d /usr/share/nodejs/redis ]] || apt_install "the clients of Redis" python3-redis node-redis ;;
    ext4) command -v mkfs.ext4 >/dev/null || [[ -x /usr/sbin/mkfs.ext4 ]] || apt_install mkfs.ext4 e2fsprogs ;;
    faketime) compgen -G '/usr/lib/*/faketime/libfaketime.so.1' >/dev/null || apt_install libfaketime libfaketime ;;
    strace) command -v strace >/dev/null || apt_install strace strace ;;
    minio) install_minio ;;
    *) give_up "unknown dependency \"$wanted\": use postgresql, compiler, redis, etcd, pgbouncer, nginx, haproxy, syslog-ng, prometheus, chromium, curl, jq, node, python, pip, mypy, pyflakes, servers, redis-clients, ext4, faketime, strace or minio" ;;
  esac
done
