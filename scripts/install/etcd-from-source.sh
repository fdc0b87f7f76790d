#!/bin/sh
# Builds a newer etcd than the system's from its Go module, for running the store's contract on it.
#   scripts/install/etcd-from-source.sh DIRECTORY [VERSION]
# Leaves DIRECTORY/etcd; needs go. Point MESARCH_ETCD at it. VERSION is one like v3.6.17, or 3.5 for the oldest that masters
# take, or 3.6 (default) or 3.7 for a current one.
set -eu

directory=${1:?usage: etcd-from-source.sh DIRECTORY [VERSION]}
case ${2:-3.6} in
  3.5) version=v3.5.7 ;;
  3.6) version=v3.6.17 ;;
  3.7) version=v3.7.5 ;;
  *) version=$2 ;;
esac

. "$(dirname "$0")/go-workshop.sh"

# Not `go install`: the module's replace lines forbid it. A module of our own that imports its main function may.
cat >main.go <<'GO'
package main

import (
	"os"

	"go.etcd.io/etcd/server/v3/etcdmain"
)

func main() { etcdmain.Main(os.Args) }
GO
go mod init mesarch.local/etcd >/dev/null 2>&1
go get "go.etcd.io/etcd/server/v3@$version"
go mod tidy >/dev/null 2>&1
CGO_ENABLED=0 go build -trimpath -o "$directory/etcd" .
"$directory/etcd" --version
