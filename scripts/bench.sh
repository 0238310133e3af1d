#!/usr/bin/env bash
# Runs a short form of every measurement, one after the other, and gathers what they print in
# bench/results/bench.md, their figures as JSON beside it.
#
#   scripts/bench.sh [long]     long: hours, with enough runs for figures worth keeping
#
# Uses ports 8100 to 8150 on 127.0.0.1. Exit status 1 if any measurement failed; the others are made
# all the same.
set -euo pipefail
cd "$(dirname "$0")/.."

runs=1 duration=4s check=10s held=100000 times=1 scale=0.01 grown=0.03 memberships=400000 disks=disk-3s
if [[ ${1:-} == long ]]; then
  runs=5 duration=10s check=2m held=1000000 times=20 scale=1 grown=1 memberships=8000000 disks=disk-0.5s,disk-3s,disk-hung
fi

results=bench/results
mkdir -p "$results"
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
go build -o "$scratch/headcount" .
go build -o "$scratch/bench" ./bench

{
  echo "# Bench"
  echo
  echo "$(date -u +%Y-%m-%d), commit $(git describe --always --dirty 2>/dev/null || echo unknown), $(nproc) processors" \
    "($(sed -n 's/^model name[[:space:]]*: //p' /proc/cpuinfo 2>/dev/null | head -1)), $(uname -sr), $(go version | cut -d' ' -f3)."
} >"$results/bench.md"

failed=0
# measure NAME COMMAND [FLAG...]
measure() {
  local name=$1
  shift
  echo "bench: $name"
  printf '\n## %s\n\n`bench %s`\n\n' "$name" "$*" >>"$results/bench.md"
  "$scratch/bench" "$@" --headcount "$scratch/headcount" --json "$results/$name.json" >>"$results/bench.md" || failed=1
}

for connections in 64 256 1024; do
  measure "load-$connections" load --connections "$connections" --runs "$runs" --duration "$duration" --postgres auto
done
measure load-bulk load --connections 64 --bulk 1000 --runs "$runs" --duration "$duration" --postgres auto
measure counts load --connections 64 --counts --runs "$runs" --duration "$duration"
measure check check --duration "$check" --postgres auto
measure failover failover --times "$times"
measure slow-disk failover --kind "$disks" --times "$runs"
measure compare compare --held "$held" --runs "$runs" --duration "$duration"
for population in pair wide; do
  measure "audiences-$population" audiences --population "$population" --scale "$scale" --runs "$runs"
  measure "grow-$population" grow --population "$population" --scale "$grown" --runs "$runs"
done
measure lookups lookups --memberships "$memberships" --runs "$runs"
measure versus versus --members "$held" --runs "$runs"
measure consistency consistency --runs "$runs"
measure clients clients --runs "$runs"
measure scale scale --memberships "$memberships" --runs "$runs"

echo "bench: $results/bench.md"
exit "$failed"
