#!/bin/sh
# Builds Amazon's emulator of EC2's metadata service into .tools/ec2. Needs Go.
set -eu
cd "$(dirname "$0")/../.."
[ ! -x .tools/ec2/ec2-metadata-mock ] || exit 0
echo "setup: building Amazon's EC2 metadata emulator" >&2
GOBIN=$PWD/.tools/ec2 CGO_ENABLED=0 go install github.com/aws/amazon-ec2-metadata-mock/cmd/ec2-metadata-mock@v1.13.0
