#!/bin/sh
# Provides Debian's Chromium for the tests of the web UI, unless the host has it. The packages that the host lacks are unpacked into
# .tools/chromium, and .tools/chromium/chromium starts it with them. Nothing is installed system-wide.
# It is the headless shell, which has the same engine, and opens a page without building a browser window.
set -eu
cd "$(dirname "$0")/../.."
target=$PWD/.tools/chromium
if [ -x /usr/bin/chromium ] || [ -x "$target/chromium" ]; then exit 0; fi
. scripts/install/apt-download.sh
unpack_with_dependencies chromium-headless-shell fonts-liberation fontconfig-config

cat >"$target/fonts.conf" <<'END'
<fontconfig>
  <dir prefix="relative">usr/share/fonts</dir>
  <dir>/usr/share/fonts</dir>
  <dir prefix="xdg">fonts</dir>
  <cachedir prefix="xdg">font-cache</cachedir>
</fontconfig>
END
cat >"$work/chromium" <<'END'
#!/bin/sh
here=$(dirname "$0")
libraries=$here/usr/lib/chromium
for folder in "$here"/usr/lib/*-linux-gnu* "$here"/lib/*-linux-gnu* "$here"/usr/lib/*-linux-gnu*/pulseaudio; do libraries=$libraries:$folder; done
XDG_CACHE_HOME=$here LD_LIBRARY_PATH=$libraries FONTCONFIG_FILE=$here/fonts.conf exec "$here/usr/lib/chromium/chromium-headless-shell" "$@"
END
# Last, because its presence means that everything is there.
install -m 755 "$work/chromium" "$target/chromium"
