#!/bin/sh
# Makes *.pb.go from *.proto, the same on every machine: with protoc
# 3.21.12 (Debian: protobuf-compiler) and the plugin that go.mod pins.
# With a directory as its argument, it writes below that instead of the source.
set -eu
cd "$(dirname "$0")/../.."

want="libprotoc 3.21.12"
got=$(protoc --version)
if [ "$got" != "$want" ]; then
	echo "generate.sh: $got found, $want needed" >&2
	exit 1
fi

# go tool would ignore GOFLAGS, and compile all packages of the plugin again with other flags.
plugin=$(mktemp -d)
trap 'rm -r "$plugin"' EXIT
go build -o "$plugin/" google.golang.org/protobuf/cmd/protoc-gen-go
protoc --plugin=protoc-gen-go="$plugin/protoc-gen-go" \
	--go_out="${1:-.}" --go_opt=module=github.com/ha/doozerd internal/wire/*.proto internal/wire/recipepb/*.proto
