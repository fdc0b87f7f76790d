#!/bin/sh
# Provides programs that only a minimal host lacks. Each gets a script in .tools/common/wrappers that starts it with its libraries.
#   scripts/install/common-programs.sh PACKAGE:PATH ...
set -eu
cd "$(dirname "$0")/../.."
target=$PWD/.tools/common
PATH=$PATH:/usr/sbin:/sbin:$target/wrappers
wanted='' programs=''
for entry; do
  command -v "${entry##*/}" >/dev/null || wanted="$wanted ${entry%:*}" programs="$programs ${entry#*:}"
done
[ -n "$wanted" ] || exit 0
. scripts/install/apt-download.sh
# shellcheck disable=SC2086
unpack_with_dependencies $wanted

mkdir -p "$target/wrappers"
libraries=lib/$(uname -m)-linux-gnu
for program in $programs; do
  [ -x "$target/$program" ] || continue
  cat >"$work/wrapper" <<END
#!/bin/sh
here=\${0%/*}/..
LD_LIBRARY_PATH=\$here/$libraries:\$here/usr/$libraries exec "\$here/$program" "\$@"
END
  install -m 755 "$work/wrapper" "$target/wrappers/${program##*/}"
done
