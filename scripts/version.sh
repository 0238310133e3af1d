#!/bin/sh
# Prints the version, which follows from releaseNumber in cli/cli.go.
#
#                                   a release   before it                in a tree without git
#   version.sh                      0.4.0       0.4.0-dev+1a2b3c4        0.4.0-dev
#   version.sh --package [VERSION]  0.4.0       0.4.0~dev+903.1a2b3c4    0.4.0~dev
#
# The first is what the program says. The second is for dpkg and rpm: they sort ~ before the release, and
# the count of commits orders the builds that lead to it.
set -eu
cd "$(dirname "$0")/.."

version=$(sed -n 's/^const releaseNumber = "\(.*\)"$/\1/p' cli/cli.go)
if [ -z "$version" ]; then
  echo "version: cli/cli.go has no releaseNumber" >&2
  exit 1
fi
if [ "${version%-dev}" != "$version" ] && commit=$(git rev-parse --verify --quiet HEAD 2>/dev/null); then
  version=$(printf '%s+%.7s' "$version" "$commit")
  [ -z "$(git status --porcelain)" ] || version=$version.dirty
fi

if [ "${1-}" = --package ]; then
  commits=$(git rev-list --count HEAD 2>/dev/null) || commits=0
  echo "${2-$version}" | sed "s/-dev+/-dev+$commits./; s/-/~/g"
else
  echo "$version"
fi
