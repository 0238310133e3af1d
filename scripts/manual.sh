#!/usr/bin/env bash
# Copies the manual, and the files that it links to, into a directory: scripts/manual.sh DIR
# Archives and packages ship that directory. deploy/links_test.go checks that no link leads out of it.
set -euo pipefail

mkdir -p "$1"
(cd "$(dirname "$0")/.." && tar -cf - --exclude '*_test.*' ./*.md LICENSE cluster.yml docs deploy examples/headcount.{py,mjs} examples/{README.md,pyproject.toml,package.json}) | tar -xf - -C "$1"
