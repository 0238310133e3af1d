name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 3 * * 1"

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  ci:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    # .ci/run wants root on Debian. The tests of faults make network namespaces and mount loop devices,
    # which appear in the host's /dev.
    container:
      image: golang:1.26
      options: --privileged --init
      volumes:
        - /dev:/dev
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the checks of compatibility build earlier releases
          persist-credentials: false
      # The runner's user owns the checkout, and git refuses root a repository of another user.
      - run: chown -R root:root .
      - run: .ci/run
        if: github.event_name != 'schedule'
      # What .ci/run leaves out: the program as compiled with default.pgo, and the packages of all systems.
      - run: CI=1 make test-all dist
        if: github.event_name == 'schedule'

  deploy:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the package is upgraded from earlier releases
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      - run: make test-compose
      - run: sudo env PATH="$PATH" make test-package
