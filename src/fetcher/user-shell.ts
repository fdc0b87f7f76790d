import { spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import type { Readable } from "node:stream";
import { onAbort } from "../async/abort.ts";
import type { Account } from "../containers/host/account.ts";
import type { HostTools } from "../containers/host/host-tools.ts";
import { DEFAULT_PATH, launcher, quote } from "../containers/monitor/launch-script.ts";

const SCRIPT = readFileSync(new URL("./fetch.sh", import.meta.url), "utf8");
/** What curl(1) and the client of Hadoop are told by their surroundings: the agent's are those of the host. */
const PASSED_ON = /^(?:(?:https?|ftps?|all|no)_proxy|SSL_CERT_(?:FILE|DIR)|CURL_CA_BUNDLE|JAVA_HOME|HADOOP_(?:HOME|CONF_DIR))$/i;
/** Of what is said on standard error. */
const MAX_COMPLAINT = 4_096;
/** Only the end of a report is kept: it has the last response. */
const MAX_REPORT = 65_536;
/** A process that waits for a disk or a file server cannot be ended; nobody waits for it. */
const END_MS = 2_000;

/** The user that a script runs as, which it cannot do more than. */
export interface Person {
  /** Undefined: who we are. */
  readonly account: Account | undefined;
  readonly tools: HostTools;
}

export interface Surroundings {
  readonly directory: string;
  /** Open files: descriptor 3 and standard output. Default: none. */
  readonly input?: number | undefined;
  readonly output?: number | undefined;
}

export interface Outcome {
  readonly status: number;
  readonly complaint: string;
  /** What the script wrote to descriptor 5. */
  readonly report: string;
}

/**
 * Runs fetch.sh with these variables. They reach nobody else, as URIs may hold passwords. When the signal fires, or this process dies, all of it is ended.
 * Rejects with the signal's reason or a system error. `onStart`: with the pid.
 */
export async function runScript(
  { account, tools }: Person,
  variables: Readonly<Record<string, string>>,
  around: Surroundings,
  signal: AbortSignal,
  onStart: (pid: number | undefined) => void = () => {},
): Promise<Outcome> {
  signal.throwIfAborted();
  const passedOn = Object.entries(process.env).filter(([name]) => PASSED_ON.test(name));
  const lines = [
    ...[["PATH", DEFAULT_PATH], ["LC_ALL", "C.UTF-8"], ...passedOn].map(([name, value]) => `export ${name}=${quote(value!)}`),
    ...Object.entries(variables).map(([name, value]) => `${name}=${quote(value)}`),
  ];
  const [program, ...words] = launcher(account, tools, true);
  const { promise, resolve, reject } = Promise.withResolvers<Outcome>();
  const shell = spawn(program!, words, {
    cwd: around.directory,
    detached: true,
    env: { PATH: DEFAULT_PATH },
    stdio: ["pipe", around.output ?? "ignore", "pipe", around.input ?? "ignore", "ignore", "pipe"],
  });
  onStart(shell.pid);
  let complaint = "";
  shell.stderr!.setEncoding("utf8").on("data", (text: string) => (complaint = (complaint + text).slice(0, MAX_COMPLAINT)));
  let report = "";
  (shell.stdio.at(5) as Readable).setEncoding("latin1").on("data", (text: string) => (report = (report + text).slice(-MAX_REPORT)));
  shell.once("error", reject);
  shell.once("close", (status) => resolve({ status: status ?? 128, complaint, report }));
  // Nobody reads on when it has ended.
  shell.stdin!.on("error", () => {});
  shell.stdin!.write(`${lines.join("\n")}\n${SCRIPT}`);
  const stopListening = onAbort(signal, () => {
    shell.stdin!.destroy();
    setTimeout(() => reject(signal.reason), END_MS).unref();
  });
  try {
    const outcome = await promise;
    signal.throwIfAborted();
    return outcome;
  } finally {
    stopListening();
  }
}
