#!/usr/bin/env bash
# Checks the console's scripts and the example client against the types in their comments, with the TypeScript of api/console/package-lock.json.
set -euo pipefail
cd "$(dirname "$0")/../api/console"

../../scripts/deps.sh node
[[ node_modules/.package-lock.json -nt package-lock.json ]] || npm ci --ignore-scripts --no-audit --no-fund
node_modules/.bin/tsc
node_modules/.bin/tsc --project ../../examples
