#!/bin/sh
# build.sh OUTPUT: builds main.go inside a temporary copy of nats-server's module, because its subscriptions are private.
set -eu
here=$(cd "$(dirname "$0")" && pwd) module=github.com/nats-io/nats-server/v2@v2.15.3
copy=$(mktemp -d)
trap 'rm -rf "$copy"' EXIT
go mod download $module
cp -R "$(go env GOMODCACHE)/$module/." "$copy"
chmod -R u+w "$copy"
cp "$here/access.go" "$copy/server/"
cp "$here/main.go" "$copy/"
go build -C "$copy" -trimpath -o "$1" .
