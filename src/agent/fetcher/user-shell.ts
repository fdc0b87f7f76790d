import { spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import type { Readable } from "node:stream";
import { onAbort } from "../../util/async/abort.ts";
import { backgroundClock } from "../../util/async/clock.ts";
import { startTimeout } from "../../util/async/timeout.ts";
import { SYSTEM_PATH } from "../../util/programs/environment.ts";
import type { Account } from "../containers/host/account.ts";
import type { HostTools } from "../containers/host/host-tools.ts";
import { launcher, quote } from "../containers/monitor/launch-script.ts";

const SCRIPT = readFileSync(new URL("./fetch.sh", import.meta.url), "utf8");
/** The variables that configure curl(1) and the Hadoop client. They are inherited from the agent, because they describe the host. */
const INHERITED_VARIABLES = /^(?:(?:https?|ftps?|all|no)_proxy|SSL_CERT_(?:FILE|DIR)|CURL_CA_BUNDLE|JAVA_HOME|HADOOP_(?:HOME|CONF_DIR))$/i;
const MAX_STDERR = 4_096;
/** Only the end of a report is kept: it has the last response. */
const MAX_REPORT = 65_536;
/** How long to wait for an aborted script. A process that is blocked on a disk or a file server cannot be killed, and is abandoned. */
const KILL_TIMEOUT_MS = 2_000;

/** The user that the script runs as. The script has only this user's permissions. */
export interface ScriptUser {
  /** Undefined for the user of this process. */
  readonly account: Account | undefined;
  readonly tools: HostTools;
}

export interface ScriptIo {
  readonly directory: string;
  /** Open files that become descriptor 3 and standard output. Default: none. */
  readonly input?: number | undefined;
  readonly output?: number | undefined;
}

export interface ScriptResult {
  readonly status: number;
  readonly stderr: string;
  /** What the script wrote to descriptor 5. */
  readonly report: string;
}

/**
 * Runs fetch.sh with these variables. They are passed on standard input, hidden from other processes, because URIs may hold passwords.
 * The script and its children are killed when the signal fires or this process dies. `onStart` receives the pid of the shell.
 * Rejects with the signal's reason or a system error.
 */
export async function runScript(
  { account, tools }: ScriptUser,
  variables: Readonly<Record<string, string>>,
  io: ScriptIo,
  signal: AbortSignal,
  onStart: (pid: number | undefined) => void = () => {},
): Promise<ScriptResult> {
  signal.throwIfAborted();
  const inherited = Object.entries(process.env).filter(([name]) => INHERITED_VARIABLES.test(name));
  const lines = [
    ...[["PATH", SYSTEM_PATH], ["LC_ALL", "C.UTF-8"], ...inherited].map(([name, value]) => `export ${name}=${quote(value!)}`),
    ...Object.entries(variables).map(([name, value]) => `${name}=${quote(value)}`),
  ];
  const [program, ...args] = launcher(account, tools, true);
  const { promise, resolve, reject } = Promise.withResolvers<ScriptResult>();
  const shell = spawn(program!, args, {
    cwd: io.directory,
    detached: true,
    env: { PATH: SYSTEM_PATH },
    stdio: ["pipe", io.output ?? "ignore", "pipe", io.input ?? "ignore", "ignore", "pipe"],
  });
  onStart(shell.pid);
  let stderr = "";
  shell.stderr!.setEncoding("utf8").on("data", (text: string) => (stderr = (stderr + text).slice(0, MAX_STDERR)));
  let report = "";
  (shell.stdio.at(5) as Readable).setEncoding("latin1").on("data", (text: string) => (report = (report + text).slice(-MAX_REPORT)));
  shell.once("error", reject);
  shell.once("close", (status) => resolve({ status: status ?? 128, stderr, report }));
  // The write fails if the shell has already exited.
  shell.stdin!.on("error", () => {});
  shell.stdin!.write(`${lines.join("\n")}\n${SCRIPT}`);
  const stopListening = onAbort(signal, () => {
    shell.stdin!.destroy();
    startTimeout(KILL_TIMEOUT_MS, () => reject(signal.reason), backgroundClock);
  });
  try {
    const outcome = await promise;
    signal.throwIfAborted();
    return outcome;
  } finally {
    stopListening();
  }
}
