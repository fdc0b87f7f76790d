/** One instance of a built-in framework, as a process beside the benchmark's cluster. */
import { setTimeout as delay } from "node:timers/promises";
import { freePorts } from "../../../src/cli/dev/free-ports.ts";
import type { Child } from "./child.ts";
import type { BenchCluster } from "./cluster.ts";
import type { LongestTurn } from "../processes/framework-process.ts";

const RETRY_MS = 5;
const TIMEOUT_MS = 120_000;

export class FrameworkInstance {
  readonly child: Child<LongestTurn>;
  readonly url: string;

  private constructor(child: Child<LongestTurn>, url: string) {
    this.child = child;
    this.url = url;
  }

  /** `command` is, for example, `["service", "serve"]`. */
  static async start(cluster: BenchCluster, command: readonly string[], nodeArgs: readonly string[]): Promise<FrameworkInstance> {
    const [port] = await freePorts(1);
    const args = [...command, `--masters=${cluster.addresses.join(",")}`, "--ip=127.0.0.1", `--api-port=${port}`];
    return new FrameworkInstance(await cluster.spawn<LongestTurn>("framework-process", args, nodeArgs), `http://127.0.0.1:${port}`);
  }

  /** Repeats the request until an active instance has answered it, and returns the body of the reply. */
  async request(method: string, path: string, body?: unknown): Promise<string> {
    for (const deadline = performance.now() + TIMEOUT_MS; performance.now() < deadline; await delay(RETRY_MS)) {
      const response = await fetch(`${this.url}${path}`, { method, body: body === undefined ? null : JSON.stringify(body) }).catch(() => undefined);
      const text = await response?.text();
      if (response?.ok === true) return text!;
      if (response !== undefined && response.status < 500) throw new Error(`${method} ${path}: ${text}`);
    }
    throw new Error(`${method} ${path}: no answer within ${TIMEOUT_MS / 1_000} s:\n${this.child.logTail()}`);
  }

  /** In milliseconds of CPU time, since the previous call. */
  longestTurn(): Promise<number> {
    return new Promise((resolve) => {
      this.child.onMessage(({ ms }) => resolve(ms));
      this.child.send({});
    });
  }
}
