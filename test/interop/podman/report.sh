# Prints what a container sees, as lines of the form "fact: value". The probe runs it. Projects mount everything below /m.
main=/proc/$MAIN

# The process
echo "arguments: $(cat "$BOX/arguments")"
echo "at start: $(xargs < "$BOX/at-start")"
echo "is process 1: $([ "$MAIN" = 1 ] && echo yes || echo no)"
echo "directory: $(readlink "$main/cwd") $(stat -c '%a %u:%g' .)"
echo "groups: $(id -G | tr ' ' '\n' | sort -nu | xargs)"
awk '/^(Umask|Uid|Gid|Cap...|NoNewPrivs|Seccomp|Cpus_allowed_list):/ { $1 = $1; print "status " $0 }' "$main/status"
awk 'NR > 1 { name = substr($0, 5, 21); sub(/ +$/, "", name); split(substr($0, 27), v); print "limit " name ": " v[1] " " v[2] }' "$main/limits"
tr '\n\0' ' \n' < "$main/environ" | sed 's/^/variable /; s/=/: /'
echo "oom score: $(cat "$main/oom_score_adj")"
echo "streams: $(xargs < "$BOX/streams")"
echo "standard output: $(readlink "$main/fd/1" | sed 's/:.*//; s/[0-9]*$//')"

# Its control group, in version 1 or 2
for file in memory/memory.limit_in_bytes memory/memory.soft_limit_in_bytes memory/memory.memsw.limit_in_bytes memory/memory.swappiness \
  memory/memory.oom_control cpu/cpu.shares cpu/cpu.cfs_quota_us cpu/cpu.cfs_period_us pids/pids.max \
  memory.max memory.low memory.swap.max cpu.weight cpu.max pids.max; do
  [ ! -e "/sys/fs/cgroup/$file" ] || { read -r value < "/sys/fs/cgroup/$file"; echo "cgroup ${file#*/}: $value"; }
done
echo "cgroup is the root: $(grep -qE '^[0-9]+:(memory)?:/$' "$main/cgroup" && echo yes || echo no)"

# Its names and its network
name=$(hostname)
echo "host name: $name"
# Docker does not document the name files of a container that has the name of its host.
if [ -z "${HAS_HOST_NAME:-}${PROBE_PORT:-}" ]; then
  echo "host name in /etc/hostname: $([ "$(cat /etc/hostname)" = "$name" ] && echo yes || echo no)"
  echo "full host name: $(hostname -f 2>&1)"
fi
echo "domain name: $(cat /proc/sys/kernel/domainname)"
# A probe has its own port on the network of its host, whose interfaces and names differ between the engines.
[ -n "${PROBE_PORT:-}" ] || echo "interfaces: $(ip -o link | grep -c link/ether)"
if [ -z "${HAS_HOST_NAME:-}${PROBE_PORT:-}" ] && ip -o link | grep -q link/ether; then
  echo "host name is an own address: $(ip -o address | grep -qF " $(hostname -i 2>&1 | tr ' ' '\n' | tail -n 1)/" && echo yes || echo no)"
  echo "resolver file: $([ -s /etc/resolv.conf ] && echo yes || echo no)"
fi
for name in net/ipv4/ip_unprivileged_port_start net/ipv4/ping_group_range net/core/somaxconn kernel/msgmax; do
  echo "sysctl $name: $(xargs < "/proc/sys/$name")"
done

# Its mounts, and its files. A later mount hides the earlier ones at and below its path.
echo "devices: $(cd /dev && find . -type c -o -type b -o -type l | cut -c 3- | grep -v '^pts/' | sort | xargs)"
echo "size of /dev/shm: $(stat -f -c '%b blocks' /dev/shm)"
find /m /run/secrets 2> /dev/null | while read -r path; do
  content=$({ [ ! -L "$path" ] || readlink "$path"; [ ! -f "$path" ] || head -c 40 "$path" 2>&1; } | xargs)
  echo "$path|$(stat -c '%A %u:%g' "$path")|$content"
done | awk -F '|' '
  function has(options, flag) { return index("," options ",", "," flag ",") ? " " flag : "" }
  function flags(options) { return substr(options, 1, 2) has(options, "noexec") }
  BEGIN {
    while ((getline line < "/proc/self/mounts") > 0) {
      split(line, field, " "); points[++count] = field[2]; options[count] = field[4]
      if (field[2] !~ "^/(m$|m/|etc/resolv.conf|run/secrets|proc/|sys/)") shown[field[2]] = field[2] ~ "^/etc/" ? substr(field[4], 1, 2) : flags(field[4])
      else if (field[2] ~ "^/(proc/(kcore|keys|sys)|sys/firmware)$") shown[field[2]] = "protected"
    }
    for (point in shown) print "mount " point ": " shown[point]
  }
  {
    for (i = 1; i <= count; i++) if (points[i] == "/" || index($1 "/", points[i] "/") == 1) found = i
    print "file " $1 ": " $2 " " flags(options[found]) ($3 == "" ? "" : " " $3)
  }'

# Prints which services answer at HOST[:PORT]. Several requests find a name that leads to more than one.
reach() {
  case $1 in *:*) address=$1 ;; *) address=$1:8000 ;; esac
  answers=$(for _ in 1 2 3 4; do wget -q -T 2 -O - "http://$address/" 2>&1 || break; done)
  echo "reaches $1: $(echo "$answers" | sed 's/.*bad address.*/unknown name/; s/^wget: .*/no answer/' | sort -u | xargs)"
}
