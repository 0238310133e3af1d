name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 3 * * 1"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}-${{ github.event_name }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  # A change runs the stages of .ci/run side by side. The weekly run, and one started by hand, have what those leave out.
  test:
    name: ${{ matrix.command }}
    strategy:
      fail-fast: false
      matrix:
        command: >-
          ${{ fromJSON((github.event_name == 'push' || github.event_name == 'pull_request')
          && '[".ci/run lint", ".ci/run unit", ".ci/run system", ".ci/run race"]'
          || '["make test-all dist", "make race", "make night", "make planted"]') }}
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    # .ci/run wants root on Debian. The tests of faults make network namespaces and mount loop devices,
    # which appear in the host's /dev.
    container:
      image: golang:1.27
      options: --privileged --init
      volumes:
        - /dev:/dev
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the checks of compatibility build the last release
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      # The runner's user owns the checkout, and git refuses root a repository of another user.
      - run: chown -R root:root .
      - run: CI=1 ${{ matrix.command }}

  deploy:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the package is upgraded from the last release
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      - run: make test-compose
      - run: sudo env PATH="$PATH" make test-package
