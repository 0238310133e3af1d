#!/usr/bin/env bash
# Makes archives, packages and their checksums in dist/, for make dist: scripts/dist.sh VERSION CLIENT_MODULE SYSTEM...
set -euo pipefail
cd "$(dirname "$0")/.."

VERSION=$1
PACKAGE_VERSION=$(scripts/version.sh --package "$VERSION")
export PACKAGE_VERSION
client_module=$2
shift 2
rm -rf dist
client=headcount-client-go_$VERSION
scripts/client-module.sh "dist/$client" "$client_module"
tar -C dist --owner 0 --group 0 -czf "dist/$client.tar.gz" "$client"
rm -r "dist/$client"
scripts/manual.sh dist/manual
mkdir dist/completion
for shell in bash fish zsh; do
  CGO_ENABLED=0 go run -trimpath . completion $shell >dist/completion/$shell
done
for system in "$@"; do
  name=headcount_${VERSION}_${system/\//_}
  export ARCH=${system#*/} PROGRAM=dist/$name/headcount
  GOOS=${system%/*} GOARCH=$ARCH make --no-print-directory build PROGRAM="$PROGRAM" VERSION="$VERSION"
  cp -R dist/manual/. "dist/$name"
  tar -C dist --owner 0 --group 0 -czf "dist/$name.tar.gz" "$name"
  if [[ $system == linux/* ]]; then
    for packager in deb rpm; do
      go run github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.45.2 package --config deploy/package/nfpm.yml --packager $packager --target dist
    done
  fi
  rm -r "dist/$name"
done
rm -r dist/manual dist/completion
cd dist
sha256sum headcount* >SHA256SUMS
