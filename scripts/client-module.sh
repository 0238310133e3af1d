#!/usr/bin/env bash
# Writes the Go client as a module of its own, which requires nothing: scripts/client-module.sh DIR MODULE
# DIR must not exist, or be one that this script has written before.
set -euo pipefail

source=$(cd "$(dirname "$0")/.." && pwd)
dir=$1 module=$2
mark='// Written by make client-module of Headcount.'
oldest_go=1.23 # the client's API has iterators

if [[ -e $dir ]] && ! grep -qxF "$mark" "$dir/go.mod" 2>/dev/null; then
  echo "client-module: $dir exists, and is not such a module: name another directory" >&2
  exit 1
fi
mkdir -p "$dir"
rm -f "$dir"/*.go
for file in "$source"/client/*.go; do
  [[ $file == *_test.go ]] || cp "$file" "$dir"
done
cp "$source/LICENSE" "$dir"
printf '%s\nmodule %s\n\ngo %s\n' "$mark" "$module" $oldest_go >"$dir/go.mod"

# This refuses a wrong path, and whatever needs a newer Go or another module.
GOWORK=off go -C "$dir" vet .
echo "wrote the module $module into $dir"
