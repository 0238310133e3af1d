#!/usr/bin/env bash
# Installs, upgrades and purges the Debian package with the real dpkg, for make test-package. It needs root.
# It works on overlays in a mount namespace of its own, so the machine stays as it is, and systemd is not asked.
# The packages have the files of deploy/package, of this tree and of the last release, around an empty program.
set -euo pipefail
cd "$(dirname "$0")/.."

last_release=e18f8d9f
fail() {
  echo "test-package: $*" >&2
  exit 1
}

# build NAME VERSION makes NAME.deb from the directory NAME, which has deploy/package.
build() (
  cd "$scratch/$1"
  mkdir -p dist/{manual,completion}
  touch program README.md LICENSE CHANGELOG.md dist/manual/README.md dist/completion/{bash,fish,zsh}
  ARCH=$(dpkg --print-architecture) PROGRAM=program PACKAGE_VERSION=$2 VERSION=$2 \
    "$scratch/nfpm" package --config deploy/package/nfpm.yml --target "../$1.deb" >/dev/null
)

isolate() {
  local layers dir
  layers=$(mktemp -d -p "$scratch")
  mount -t tmpfs tmpfs "$layers"
  for dir in etc usr var; do
    mkdir "$layers"/$dir-{upper,work}
    mount -t overlay -o "lowerdir=/$dir,upperdir=$layers/$dir-upper,workdir=$layers/$dir-work" overlay /$dir
  done
  mount -t tmpfs tmpfs /run
}

# A question of dpkg fails without standard input.
install_package() { dpkg --install "$scratch/$1.deb" </dev/null >/dev/null; }

first_installation() {
  install_package new
  cmp /etc/headcount/cluster.yml deploy/package/cluster.yml
  [[ $(stat -c %a /etc/headcount/environment) == 600 ]] || fail "others can read the environment"
  [[ $(id -u headcount) == 783 ]] || fail "the user has the ID $(id -u headcount)"

  touch /etc/headcount/tokens.yml /var/lib/headcount/identity.json
  said=$(dpkg --purge headcount 2>&1)
  [[ $said == *"/etc/headcount is kept"* && $said == *"/var/lib/headcount is kept"* ]] || fail "the purge said: $said"
  [[ -e /etc/headcount/tokens.yml && -e /var/lib/headcount/identity.json ]] || fail "the purge has deleted tokens or data"
  [[ ! -e /etc/headcount/environment ]] || fail "the purge has left the environment"
}

taken_user_id() {
  useradd --system --uid 783 other
  install_package new
  [[ $(id -u headcount) != 783 ]] || fail "two users have one ID"
}

upgrade_from() {
  install_package "$1"
  echo "# the operator's" | tee -a /etc/headcount/{cluster.yml,environment} >/dev/null
  cp -a /etc/headcount /run/before
  install_package new
  diff -r /run/before /etc/headcount
  dpkg --remove headcount >/dev/null
  install_package new
  diff -r /run/before /etc/headcount
}

if [[ ${1:-} == --case ]]; then
  scratch=$2
  isolate
  "${@:3}"
  echo "ok: ${*:3}"
  exit
fi

[[ $(id -u) -eq 0 ]] || fail "run it as root"
! getent passwd headcount >/dev/null || fail "this machine has the user headcount: use one without the package"
scratch=$(mktemp -d -p /tmp)
trap 'rm -r "$scratch"' EXIT
GOBIN=$scratch go install "$(grep -o '[^ ]*/nfpm@[^ ]*' scripts/dist.sh)"
check() { unshare --mount scripts/test-package.sh --case "$scratch" "$@"; }

mkdir "$scratch/new"
cp -R deploy "$scratch/new"
build new 1.0
check first_installation
check taken_user_id
mkdir "$scratch/old"
git archive "$last_release" | tar -xf - -C "$scratch/old"
build old 0.1
check upgrade_from old
