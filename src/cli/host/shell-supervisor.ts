/** Runs a host's daemons without systemd: each below a shell loop in a session of its own, which restarts it. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { open, readFile, stat } from "node:fs/promises";
import { dirname } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { parseEnv } from "node:util";
import { makeDirectory } from "../../util/files/make-directory.ts";
import { SYSTEM_PATH } from "../../util/programs/environment.ts";
import { WITHOUT_PROXY } from "../../util/net/proxy.ts";
import { startLogRotator } from "../dev/log-rotator.ts";
import { STOP_MAX_MS } from "../io.ts";
import { type Account, type HostFiles, readText } from "./files.ts";
import type { HostDaemon, HostPaths } from "./layout.ts";
import { ownProgram } from "./programs.ts";
import type { Supervisor } from "./supervisor.ts";

const COMMANDS = { master: ["master"], agent: ["agent"], services: ["service", "serve"], cron: ["cron", "serve"], ingress: ["ingress"] } as const;
const POLL_MS = 50;
const LOG_TAIL_BYTES = 256 * 1024;
const RESTARTED = "and is restarted";

/**
 * The loop begins when it reads a line, which is sent after the pid file is written: so no daemon runs without that file.
 * A trapped signal interrupts `wait`, hence the inner loop. An agent exits with 0 if an operator has removed it permanently.
 * Only the loop holds descriptor 3, so the log rotator at its other end exits with the loop.
 */
const LOOP = `daemon=$1; shift
trap 'stopping=1; kill $child 2>/dev/null' TERM INT
trap 'kill -HUP $child 2>/dev/null' HUP
read -r line || exit
while [ -z "$stopping" ]; do
  "$@" </dev/null 3>&- & child=$!
  [ -z "$stopping" ] || kill $child
  while wait $child; code=$?; kill -0 $child 2>/dev/null; do :; done
  child=
  if [ -n "$stopping" ] || [ "$daemon $code" = "agent 0" ]; then exit; fi
  echo "$daemon exited with code $code, ${RESTARTED}" >&2
  sleep 1
done`;

export function shellSupervisor(paths: HostPaths, files: HostFiles, etcd: string | undefined): Supervisor {
  /** The command line is compared, because the pid may have been reused after a reboot. */
  async function loopOf(daemon: HostDaemon): Promise<number | undefined> {
    const pid = Number(await readText(paths.pid(daemon)));
    const args = (await readFile(`/proc/${pid}/cmdline`, "utf8").catch(() => "")).split("\0");
    return args.includes("mesarch-supervisor") && args.includes(paths.config(daemon)) ? pid : undefined;
  }

  async function start(daemon: HostDaemon): Promise<void> {
    if ((await loopOf(daemon)) !== undefined) return;
    const config = paths.config(daemon);
    const command = daemon === "etcd" ? [etcd!, "--config-file", config] : [...ownProgram(), ...COMMANDS[daemon], "--config", config];
    // The caller's MESARCH_ variables would override the configuration file.
    const env = {
      PATH: SYSTEM_PATH,
      ...(daemon === "etcd" && process.arch === "arm64" && { ETCD_UNSUPPORTED_ARCH: "arm64" }),
      ...parseEnv((await readText(paths.environment)) ?? ""),
      ...(daemon === "etcd" && WITHOUT_PROXY),
    };
    await makeDirectory(dirname(paths.log(daemon)), 0o755);
    await using log = await open(paths.log(daemon), "a", 0o600);
    const account = await files.account(daemon);
    const args = ["-c", `umask 022; ${LOOP}`, "mesarch-supervisor", daemon, ...command];
    const options: Parameters<typeof spawn>[2] = { cwd: "/", env, detached: true, stdio: ["pipe", log.fd, log.fd, "pipe"] };
    const loop =
      daemon === "ingress" && account !== undefined
        ? spawn("setpriv", [...withLowPorts(account), "/bin/sh", ...args], options)
        : spawn("/bin/sh", args, { ...options, ...account });
    await once(loop, "spawn");
    loop.unref();
    // A separate process, because the daemon's user may not write to the directory of the logs.
    await once(startLogRotator([paths.log(daemon)], loop.stdio[3]!), "spawn");
    loop.stdio[3]!.destroy();
    await files.write(paths.pid(daemon), `${loop.pid}\n`, { mode: 0o644 });
    await new Promise<void>((resolve) => void loop.stdin!.on("error", resolve).end("\n", resolve));
  }

  async function stop(daemon: HostDaemon): Promise<void> {
    const pid = await loopOf(daemon);
    if (pid === undefined) return;
    signal(pid, "SIGTERM");
    const deadline = performance.now() + STOP_MAX_MS;
    while ((await loopOf(daemon)) === pid) {
      // The process group has only the loop and the daemon: tasks have sessions of their own.
      if (performance.now() > deadline) signal(-pid, "SIGKILL");
      await delay(POLL_MS);
    }
  }

  return {
    start,
    stop,
    // Only `mesarch host start` starts these daemons at boot.
    disable: async () => {},
    isStarted: async (daemon) => (await loopOf(daemon)) !== undefined,
    async countRestarts(daemon) {
      const { size: start } = await stat(paths.log(daemon)).catch(() => ({ size: 0 }));
      return async () => (await readLog(paths.log(daemon), start)).split(RESTARTED).length - 1;
    },
    logTail: async (daemon, lines) => (await readLog(paths.log(daemon), 0)).trimEnd().split("\n").slice(-lines).join("\n"),
    logCommand: (daemon) => `tail ${paths.log(daemon)}`,
  };
}

/** Starts a mesarch command that outlives this one. */
export async function runDetached(command: readonly string[], logPath: string): Promise<void> {
  const [program, ...args] = [...ownProgram(), ...command];
  await using log = await open(logPath, "a", 0o600);
  const child = spawn(program!, args, { cwd: "/", detached: true, stdio: ["ignore", log.fd, log.fd] });
  await once(child, "spawn");
  child.unref();
}

/** The arguments with which setpriv(1) changes to this user, and lets it listen on ports below 1024. */
function withLowPorts({ uid, gid }: Account): string[] {
  return [`--reuid=${uid}`, `--regid=${gid}`, "--clear-groups", "--inh-caps=+net_bind_service", "--ambient-caps=+net_bind_service"];
}

/** Returns the log from an offset on, but no more than its end. */
async function readLog(path: string, start: number): Promise<string> {
  await using file = await open(path, "r");
  const { size } = await file.stat();
  const wasRotated = size < start;
  const position = Math.max(wasRotated ? 0 : start, size - LOG_TAIL_BYTES);
  const { buffer, bytesRead } = await file.read({ buffer: Buffer.alloc(LOG_TAIL_BYTES), position });
  return buffer.toString("utf8", 0, bytesRead);
}

function signal(pid: number, name: NodeJS.Signals): void {
  try {
    process.kill(pid, name);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ESRCH") throw error;
  }
}
