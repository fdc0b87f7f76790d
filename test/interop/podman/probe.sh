#!/bin/sh
# The program of every container in the comparison. It runs the scripts that its host writes into a named pipe, so they have the user,
# the limits and the environment of the main process. It also serves its service's name over HTTP. PROBE has that name.
box=/dev/shm/probe-$PROBE
rm -rf "$box"
mkdir -p "$box/www"
echo "$PROBE" > "$box/www/index.html"
for argument in "$0" "$@"; do printf '[%s]' "$argument"; done > "$box/arguments"
{ [ -t 0 ] || timeout 20 cat; } > /dev/null && echo "input ends" > "$box/streams"
(echo started > /dev/stdout && echo started > /dev/stderr) && echo "outputs can be opened" >> "$box/streams"
httpd -p "${PROBE_PORT:-8000}" -h "$box/www"
sh -c "${AT_START:-}" > "$box/at-start" 2>&1

stop() {
  [ -z "${AT_STOP:-}" ] || SIGNAL=$1 sh -c "$AT_STOP"
  exit 0
}
for signal in TERM INT USR2 WINCH; do trap "stop $signal" $signal; done
trap 'exit "$(cat "$box/exit-code")"' USR1

mkfifo "$box/request"
while :; do
  (MAIN=$$ BOX=$box sh < "$box/request" > "$box/partial" 2>&1; mv "$box/partial" "$box/answer") &
  wait $!
done
