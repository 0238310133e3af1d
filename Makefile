# `make` lists the targets. Everything here is a short name for a plain command.

GO ?= go

ARGS ?=
URL ?= http://127.0.0.1:8000
HEADCOUNT_POSTGRES_URL ?=
FUZZTIME ?= 30s
LONG ?=
RACE ?= full
DURATION ?= 10m
SEED ?=
CASE ?= .
CLUSTERS ?= 6
PLANTED ?= 1
CLIENT_MODULE ?= headcount/client
CLIENT_DIR ?= dist/client
PROGRAM = headcount
VERSION = $(shell scripts/version.sh)
SYSTEMS = linux/amd64 linux/arm64 darwin/amd64 darwin/arm64

# .ci/run puts a command here that also records the results.
GOTEST ?= $(GO) test

# The long system tests run by themselves, because some measure time. No system test runs
# from the test cache, because go cannot see that they depend on the built command.
UNIT = $$($(GO) list ./... | grep -v '/systemtest$$')

# The quick tests mostly wait, so four packages run at once, and the slowest begin first. Only then comes node,
# whose clusters share one process, and would starve beside all their PostgreSQL servers.
SLOWEST = ./systemtest ./pgsink ./internal/testenv/manual ./api ./cli ./node

# The tests of bench and of the manual drive other programs, which the race detector does not see, and these packages start no goroutine.
SEQUENTIAL = api/internal/bulk|deploy|fsm/internal/.*|internal/(config|record|testenv/population)|tools/(columnar|spool|workbook)
RACE_UNIT_full = ./node $$($(GO) list ./... | grep -Ev '^headcount/(bench|systemtest|internal/testenv/manual|$(SEQUENTIAL))$$')

# What the goroutines of a running node share. The slowest begin first.
RACE_UNIT_short = ./node ./pgsink ./raftgroup/... ./fsm ./api ./api/fastpath ./transport ./cluster ./node/internal/... ./pg/feed \
	./pg/memberlists ./pg/pgurl ./pg/webhook ./pg/compare ./internal/wait ./internal/logqueue ./api/internal/quota ./pgsink/internal/...

# Each set of flags has every package compiled anew, which takes minutes. So these targets share those of
# build, which the tutorial runs, and only test-all pays for default.pgo and for what debuggers need.
SHARED = test test-long test-gate race lint
$(SHARED): export GOFLAGS := $(shell $(GO) env GOFLAGS) -trimpath -pgo=off -gcflags=all=-dwarf=false
$(SHARED): export CGO_ENABLED := 0

# Tests skip what needs a program that could not be installed, unless CI is set.
OPTIONAL = $(if $(CI),,-)

# The race detector makes a node several times slower: a few faults, fewer writes, fewer tests at once.
RACE_FAULTS_full = TestLeaderKilled|TestNodePaused|TestWholeClusterKilled|TestJoin|TestSnapshotRestore|TestReady|TestReadYourWrites|TestLinearizable
RACE_FAULTS_short = TestSnapshotRestore
RACE_WRITES_full = 20000
RACE_WRITES_short = 8000
RACE_FLAGS_short = -short

# Otherwise each of a hundred packages sleeps for a second after its last test.
test-long race: export GORACE = atexit_sleep_ms=0

.PHONY: help run seed build dist client-module test test-long test-gate test-all test-programs test-compose test-package race matrix life night files chaos planted lint fuzz bench profile manual migrate-up migrate-down deps clean
.DEFAULT_GOAL := help

help:
	@awk -F ':.*## ' '/^[a-z-]+:.*## /{printf "  make %-14s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

run: ## run a local cluster on ports 8000, 8001 and 8002, data under ./data (ARGS="--port 9000")
	-@scripts/deps.sh postgresql
	$(GO) run . dev $(ARGS)

seed: ## post random users to the cluster at URL (ARGS=--demo: named, overlapping segments)
	$(GO) run . seed --url $(URL) $(ARGS)

build: ## build ./headcount, one static file
	CGO_ENABLED=0 $(GO) build -trimpath -ldflags '-s -w -X headcount/cli.release=$(VERSION)' -o $(PROGRAM) .

dist: ## archives, .deb and .rpm packages, the Go client's module and checksums, into dist (SYSTEMS=linux/amd64: only that)
	@scripts/dist.sh $(VERSION) '$(CLIENT_MODULE)' $(SYSTEMS)

client-module: ## the Go client alone, as a module without requirements, into CLIENT_DIR (CLIENT_MODULE=example.com/headcount: its path)
	@scripts/client-module.sh '$(CLIENT_DIR)' '$(CLIENT_MODULE)'

test: deps ## the quick tests, with real processes, kills, PostgreSQL and the tutorial
	$(OPTIONAL)@scripts/deps.sh curl python node
	$(GOTEST) -short -count=1 -p 4 -timeout 30m $(SLOWEST) ./...

# For .ci/run, which knows from the results of test what is left of the unit tests. node takes longest, so it begins first.
test-long: export HEADCOUNT_FSM_SEQUENCES = 500
test-long: deps
	$(OPTIONAL)@scripts/deps.sh pgbouncer prometheus curl jq python pip node
	$(OPTIONAL)@scripts/deps.sh minio
	left=$$(scripts/test-results.sh marked long) && $(GOTEST) -count=1 -p 3 -timeout 20m ./node $$left
	@scripts/deps.sh compiler
	left=$$(scripts/test-results.sh marked timed) && CGO_ENABLED=1 $(GOTEST) -race -count=1 -p 1 -timeout 20m $$left

# The loads are shorter, and the rounds fewer, than in test-all.
test-gate: export HEADCOUNT_SYSTEMTEST_WRITES = 15000
test-gate: export HEADCOUNT_SYSTEMTEST_ROUNDS = 3
test-gate: deps ## the system tests that .ci/run runs beside the quick ones: gateTests in systemtest/schedule_test.go
	$(OPTIONAL)@scripts/deps.sh chromium curl ext4
	HEADCOUNT_SYSTEMTEST_GATE=1 $(GOTEST) -count=1 -timeout 30m ./systemtest

test-all: test-programs ## all tests, with default.pgo; also those with proxies, web servers, a browser, S3, the last release, and faults of networks and disks
	$(GO) test -timeout 20m $(UNIT)
	$(GO) test -count=1 -timeout 60m ./systemtest

test-programs: deps ## install all programs that tests use
	$(OPTIONAL)@scripts/deps.sh pgbouncer nginx haproxy syslog-ng prometheus chromium curl jq python pip servers ext4 faketime strace node
	$(OPTIONAL)@scripts/deps.sh redis redis-clients
	$(OPTIONAL)@scripts/deps.sh etcd
	$(OPTIONAL)@scripts/deps.sh minio

test-compose: ## docker-compose.yml, on a machine with Docker: writes, a killed container, an edit, down and up
	@scripts/deps.sh curl
	@scripts/test-compose.sh

test-package: ## the Debian package under dpkg, as root: installing, upgrading from the last release, purging
	@scripts/test-package.sh

race: $(if $(filter full,$(RACE)),test-programs,deps) ## the tests under the race detector (RACE=short: fewer packages and faults)
	@scripts/deps.sh compiler
	CGO_ENABLED=1 HEADCOUNT_RACE=1 $(GOTEST) -race -count=1 $(RACE_FLAGS_$(RACE)) -parallel 2 -timeout 20m $(RACE_UNIT_$(RACE))
	CGO_ENABLED=1 HEADCOUNT_RACE=1 HEADCOUNT_SYSTEMTEST_WRITES=$(RACE_WRITES_$(RACE)) \
		$(GOTEST) -race -count=1 -parallel 1 -timeout 20m -run '$(RACE_FAULTS_$(RACE))' ./systemtest

matrix: ## every fault at every step of splits, moves and the like (CASE=split-built: by name, CLUSTERS=2: fewer at once)
	HEADCOUNT_SYSTEMTEST_MATRIX='$(value CASE)' HEADCOUNT_SYSTEMTEST_CLUSTERS=$(CLUSTERS) \
		$(GO) test -count=1 -timeout 0 -v -run 'TestMatrix$$' ./systemtest

life: deps ## restores, failovers and other faults of PostgreSQL, in every state of the cluster (CASE=dump,split: by fault and state)
	$(OPTIONAL)@scripts/deps.sh faketime
	HEADCOUNT_SYSTEMTEST_LIFE='$(value CASE)' $(GO) test -count=1 -timeout 0 -v -run 'TestLifeOfTheDatabase$$' ./systemtest

night: deps ## faults and recoveries at every step of a large replacement (CASE=split,half: by fault and step)
	HEADCOUNT_SYSTEMTEST_NIGHT='$(value CASE)' $(GO) test -count=1 -timeout 0 -v -run 'TestNight$$' ./systemtest

files: ## lose, truncate and set back every file of a data directory, in every state (CASE=purge/lose: by state and fault)
	HEADCOUNT_SYSTEMTEST_FILES=1 HEADCOUNT_SYSTEMTEST_CLUSTERS=$(CLUSTERS) \
		$(GO) test -count=1 -timeout 0 -v -run 'TestFiles$$/$(value CASE)' ./systemtest

chaos: deps ## a cluster that splits and moves shards under faults of networks, disks, clocks and processes (DURATION=1h, SEED=7: the same faults again)
	$(OPTIONAL)@scripts/deps.sh strace
	HEADCOUNT_SYSTEMTEST_CHAOS=$(DURATION) HEADCOUNT_SYSTEMTEST_CHAOS_SEED=$(or $(SEED),$(shell date +%s)) \
		$(GO) test -count=1 -timeout 0 -v -run 'TestChaos$$' ./systemtest

planted: deps ## plant bugs, and want each to be caught (PLANTED=vote: those whose names have the word)
	$(OPTIONAL)@scripts/deps.sh ext4
	HEADCOUNT_SYSTEMTEST_PLANTED='$(PLANTED)' $(GO) test -count=1 -timeout 0 -v -run TestPlantedBugs ./systemtest

lint: ## formatting, go.mod, vet, staticcheck, errors that nobody looks at, the console's types, the GitHub workflow, and a build for another system
	@scripts/lint.sh

fuzz: ## every fuzz target, FUZZTIME each
	@scripts/fuzz.sh $(FUZZTIME)

bench: ## a short form of every measurement, into bench/results (LONG=1: hours, for figures worth keeping)
	-@scripts/deps.sh postgresql
	-@scripts/deps.sh redis
	-@scripts/deps.sh etcd
	-@scripts/deps.sh strace
	-@scripts/deps.sh python node redis-clients
	@scripts/bench.sh $(if $(LONG),long)

profile: ## renew default.pgo, the profile that headcount is compiled with, from clusters under load
	@scripts/deps.sh postgresql
	@scripts/profile.sh

manual: ## renew docs/COMMANDS.md and the findings in docs/MONITORING.md from the code
	$(GO) test -count=1 -run TestCommandsPageIsCurrent ./internal/testenv/manual -renew
	$(GO) test -count=1 -run TestFindingsPageIsCurrent ./internal/finding -renew

migrate-up: ## bring the database at HEADCOUNT_POSTGRES_URL to the newest schema
	$(GO) run . migrate up --dsn "$(HEADCOUNT_POSTGRES_URL)"

migrate-down: ## take the newest migration back there (ARGS=--force: even if that drops data)
	$(GO) run . migrate down --dsn "$(HEADCOUNT_POSTGRES_URL)" $(ARGS)

# PostgreSQL's server programs, where they are missing.
deps:
	@scripts/deps.sh postgresql

clean: ## remove what build and bench left behind; the data of `make run` stays
	rm -rf headcount dist bench/results
