/** Emulates other kinds of host on this one. Each is a wrapper command that takes the process's command line as its last arguments. */
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { missingUnless, Root } from "../prerequisites.ts";

export interface OtherHost {
  readonly missing: string | undefined;
  readonly command: readonly string[];
}

const preload = new URL("enter-host.ts", import.meta.url).href;
/** `scripts/test` installs BusyBox here. */
const tools = join(import.meta.dirname, "../../../.tools");

/** Returns the environment that runs masters and agents on these hosts, by name. Hosts that cannot be emulated are skipped. */
export function hostEnvironment(hosts: Readonly<Record<string, OtherHost>>): Record<string, string> {
  const commands = Object.entries(hosts).flatMap(([name, { missing, command }]) => (missing ? [] : [[name, command]]));
  return { NODE_OPTIONS: `--import=${preload}`, HOSTS: JSON.stringify(Object.fromEntries(commands)) };
}

function host(prerequisite: string, ...command: readonly string[]): OtherHost {
  const readCheckout = [process.execPath, "--eval", "fs.accessSync(process.argv[1])", import.meta.filename];
  const works = spawnSync("env", [...command, ...readCheckout]).status === 0;
  return { missing: Root.missing ?? missingUnless(works, prerequisite), command };
}

/** The process runs as PID 1, as under `docker run`, and cgroups are unavailable. */
export const Container = host(
  "PID namespaces",
  ...["unshare", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc", "--ipc", "--uts"],
  ...["sh", "-ec", 'mount -t tmpfs -o ro tmpfs /sys; exec "$@"', "sh"],
);

const HIDE_TOOLS = `
  PATH=$0/bin:$PATH:$0/usr/bin
  mkdir -p "$0/busybox"
  busybox --install -s "$0/busybox" 2> /dev/null || true
  : >> "$0/busybox/node"
  mount --bind "$1" "$0/busybox/node"
  for place in /usr/local/sbin /usr/local/bin /usr/sbin /sbin /usr/bin /bin; do [ ! -d $place ] || "$0/busybox/mount" -o rbind "$0/busybox" $place; done
  exec "$@"`;

/** The standard program directories contain only BusyBox and Node. */
export const BusyBox = host("busybox and mount namespaces", "unshare", "--mount", "sh", "-ec", HIDE_TOOLS, tools);

/** The POSIX utilities. ps(1) and mount(8) are added separately, and are the only programs that can see /proc. */
const POSIX_TOOLS =
  "awk basename cat chgrp chmod chown cp cut date df dirname du env expr find grep head id kill ln logname ls mkdir mkfifo mv nice nohup " +
  "pathchk printf pwd readlink rm rmdir sed sh sleep sort stty sync tail tee test touch tr true tty uname uniq wc xargs";
const HIDE_LINUX = `
  mount -t tmpfs tmpfs /sys
  mkdir /sys/tools /sys/linux
  for tool in ${POSIX_TOOLS}; do cp -L "$(PATH=/usr/bin:/bin; which $tool)" /sys/tools; done
  cp -L "$(which mount)" "$(which umount)" "$(which unshare)" "$(which ps)" /sys/linux
  cat > /sys/tools/ps << 'END'
#!/bin/sh
exec /sys/linux/unshare --mount sh -c '/sys/linux/umount /proc; exec "$0" "$@"' "/sys/linux/\${0##*/}" "$@"
END
  chmod 755 /sys/tools/ps
  cp /sys/tools/ps /sys/tools/mount
  : > /sys/tools/node
  mount --bind "$1" /sys/tools/node
  mount -t tmpfs -o ro tmpfs /proc
  for place in /usr/local/sbin /usr/local/bin /usr/sbin /sbin /usr/bin /bin; do [ ! -d $place ] || /sys/linux/mount -o rbind /sys/tools $place; done
  exec "$@"`;

/** A host without Linux features: no /proc, no cgroups, and no tools such as setsid(1). */
export const Posix = host("ps, kill and mount namespaces", "unshare", "--mount", "sh", "-ec", HIDE_LINUX, "sh");

/** The service runs as `nobody`, with umask 077. */
export const ServiceUser = {
  name: "nobody",
  id: 65534,
  ...host(
    "a checkout that other users can read",
    "setpriv",
    "--reuid=65534",
    "--regid=65534",
    "--clear-groups",
    "sh",
    "-c",
    'umask 077; exec "$@"',
    "sh",
  ),
};
