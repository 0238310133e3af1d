#!/usr/bin/env bash
# Runs docker-compose.yml under a real Docker engine, for make test-compose. It needs curl and port 8000.
# It works on a copy of deploy, under a project name of its own, and removes its containers and volumes.
# The image that it builds has the usual name, headcount.
set -euo pipefail
cd "$(dirname "$0")/.."

scratch=$(mktemp -d)
cp -R docker-compose.yml deploy "$scratch"
chmod -R a+rX "$scratch"
compose() { docker compose --project-name headcount-test --project-directory "$scratch" "$@"; }

finish() {
  [[ $? -eq 0 ]] || compose logs --tail 40
  compose down --volumes
  rm -r "$scratch"
}
trap finish EXIT

# want TEXT COMMAND...: repeats a command until it prints the text.
want() {
  local text=$1 deadline=$((SECONDS + 180)) got
  shift
  until got=$("$@" 2>&1) && [[ $got == *"$text"* ]]; do
    if ((SECONDS > deadline)); then
      echo "test-compose: $* printed $got, and not $text" >&2
      return 1
    fi
    sleep 1
  done
  echo "ok: $*"
}

ask() { curl -sS --fail-with-body --noproxy '*' "http://127.0.0.1:8000$1" "${@:2}"; }
rows() { compose exec -T postgres psql -U headcount -Atc "SELECT 'rows: ' || count(*) || '.' FROM users"; }

# add_user N: writes the Nth user through the balancer, and wants as many in the count and in PostgreSQL.
add_user() {
  want '"status"' ask /users -d "{\"ID\":\"u$1\",\"segment\":\"s\"}"
  want "\"usersCount\":$1}" ask '/segments/count?consistency=linearizable'
  want "rows: $1." rows
}

docker compose build
compose up --no-build --detach --wait
add_user 1

compose kill n2
add_user 2
compose start n2
want ok compose exec -T n2 headcount healthcheck http://127.0.0.1:8000/readyz/full

# As an editor does, this replaces the file.
{ cat deploy/cluster.yml; echo 'http: {member_lists: true}'; } >"$scratch/edited"
chmod a+r "$scratch/edited"
mv "$scratch/edited" "$scratch/deploy/cluster.yml"
want '"u2"' ask /segments/s/users

compose down
compose up --no-build --detach --wait
add_user 3
echo "test-compose: passed"
