#!/usr/bin/env bash
# Checks api/openapi.json by Redocly's recommended rules, and the TypeScript types that users generate from it.
set -euo pipefail
cd "$(dirname "$0")/openapi"

../deps.sh node
[[ node_modules/.package-lock.json -nt package-lock.json ]] || npm ci --ignore-scripts --no-audit --no-fund
node_modules/.bin/openapi-typescript ../../api/openapi.json --redocly redocly.yaml --output node_modules/generated.d.ts
node_modules/.bin/tsc --strict --noEmit --lib es2020 bodies.ts
node_modules/.bin/tsc --strict --module nodenext --target es2022 --outDir node_modules client.mts
