#!/usr/bin/env bash
# Renews default.pgo: a CPU profile of the nodes of a cluster under every kind of load,
# and of the state machine under its benchmarks. Go compiles headcount with it. Two minutes; uses ports
# 8100 to 8130 on 127.0.0.1, and PostgreSQL's server programs.
set -euo pipefail
cd "$(dirname "$0")/.."

scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
# Without the paths of the module and of Go, and without what the last profile has changed.
go build -trimpath -pgo=off -o "$scratch/headcount" .
go build -o "$scratch/bench" ./bench
go test -trimpath -c -o "$scratch/fsm.test" ./fsm

loads=0
# load FLAG...: drives a cluster, whose nodes leave a profile each.
load() {
  echo "profile: load $*"
  loads=$((loads + 1))
  mkdir "$scratch/load$loads"
  HEADCOUNT_CPU_PROFILE=$scratch/load$loads \
    "$scratch/bench" load --headcount "$scratch/headcount" --postgres auto --no-baseline "$@"
}
load --connections 64 --duration 8s
load --connections 256 --duration 12s
load --connections 1024 --duration 6s
load --connections 256 --duration 8s --rate 10000
load --connections 16 --duration 6s --bulk 1000
load --connections 16 --duration 6s --bulk 1000 --set write.expiry_step=1h --set write.expiry_step_applies_to=all
load --connections 64 --duration 6s --set cluster.shards=16
load --connections 64 --duration 3s --counts
mkdir "$scratch/fsm"
for kind in Create Renew; do
  (cd fsm && "$scratch/fsm.test" -test.run '^$' -test.bench "Apply$kind" -test.benchtime 4s \
    -test.cpuprofile "$scratch/fsm/$kind.pprof")
done

profiles=("$scratch"/*/*.pprof)
if [[ ${#profiles[@]} -ne $((3 * loads + 2)) ]]; then # pprof would merge what is there
  echo "profile: ${#profiles[@]} profiles, not $((3 * loads + 2)): ${profiles[*]}" >&2
  exit 1
fi
go tool pprof -proto "${profiles[@]}" >"$scratch/merged"
mv "$scratch/merged" default.pgo
ls -l default.pgo
