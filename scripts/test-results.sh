#!/usr/bin/env bash
# Keeps the results of go test in the directory TEST_RESULTS, and answers questions about them, for .ci/run.
#
#   record ARGUMENTS   runs go test, without the vet that make lint has run
#   marked long|timed  the arguments for the tests that -short has skipped or shortened: see package testenv.
#                      Those of bench are left to make test-all.
#   slowest, totals
set -euo pipefail
: "${TEST_RESULTS:?only .ci/run records results: run make test-all}"

# events prints a line for each event of a test: the action, the package, the test, and the seconds or an attribute.
events() {
  find "$TEST_RESULTS" -type f -exec cat {} + | awk '
    function field(name) { return match($0, "\"" name "\":\"?[^\",}]*") ? substr($0, RSTART + length(name) + 3, RLENGTH - length(name) - 3) : "" }
    /"Action":"(pass|fail|skip|attr)"/ && /"Test":/ {
      line = field("Action") " " field("Package") " " field("Test") " " field("Elapsed") field("Key") " " field("Value")
      gsub(/"/, "", line)
      print line
    }'
}

# names prints a pattern for the top-level tests of some events.
names() { echo "^($(awk '{ sub("/.*", "", $3); print $3 }' | sort -u | paste -sd '|'))\$"; }

case $1 in
  record)
    shift
    exec go run gotest.tools/gotestsum@v1.13.0 --format pkgname --format-hide-empty-pkg --hide-summary skipped \
      --jsonfile "$(mktemp -p "$TEST_RESULTS")" -- -vet=off "$@"
    ;;
  marked)
    marked=$(events | awk -v mark="$2" '$1 == "attr" && $4 == "short" && $5 == mark && $2 !~ "^headcount/bench"')
    echo "$(awk '{ print $2 }' <<<"$marked" | sort -u)" "-run $(names <<<"$marked")"
    ;;
  slowest) # a system test says how long it has run, without its wait for a place
    events | awk '
      $1 == "attr" && $4 == "seconds" { ran[$2 " " $3] = $5 }
      $1 == "pass" || $1 == "fail" { test = $2 " " $3; if (test in ran || $3 !~ "/") printf "%6d s  %s\n", test in ran ? ran[test] : $4, test }' |
      sort -rn | sed -n 1,20p
    ;;
  totals)
    events | awk '{ n[$1]++ } END { printf "\n%d passed, %d failed, %d skipped\n", n["pass"], n["fail"], n["skip"] }'
    ;;
  *) exit 2 ;;
esac
