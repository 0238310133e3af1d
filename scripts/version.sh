#!/bin/sh
# Prints the version: 1.2.0 at the tag v1.2.0, and 1.2.0+3.gabc1234 three commits later, which dpkg and
# rpm sort between that and the next. Without a tag it counts from 0.0.0.
described=$(git describe --tags --match 'v[0-9]*' 2>/dev/null) ||
  described=$(commits=$(git rev-list --count HEAD 2>/dev/null) && echo "0.0.0-$commits-g$(git rev-parse --short HEAD)") ||
  described=0.0.0
echo "${described#v}" | sed -E 's/-([0-9]+)-g([0-9a-f]+)$/+\1.g\2/; s/-/~/g'
