import { randomBytes } from "node:crypto";
import { appendFile, mkdir, mkdtemp, readFile, rename, rm, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { SYSTEM_PATH } from "../../../src/util/programs/environment.ts";
import { isFinal } from "../../../src/agent/containers/monitor/inspect-run.ts";
import { type HostTools, probeTools } from "../../../src/agent/containers/host/host-tools.ts";
import { ledgerPath, parseLedger, type Ledger } from "../../../src/agent/containers/monitor/ledger.ts";
import { ProcessContainers, type ProcessContainersOptions } from "../../../src/agent/containers/process-containers.ts";
import type { RunSpec } from "../../../src/core/interfaces/containers.ts";
import type { ContractHost } from "./contract.ts";
import { eventually } from "./observed-runs.ts";

/** Tried once: it takes a dozen processes. */
let tools: Promise<HostTools> | undefined;

/** Runs real processes in a directory of their own. */
export class ProcessHost implements ContractHost {
  readonly directory: string;
  readonly #options: Partial<ProcessContainersOptions>;

  private constructor(directory: string, options: Partial<ProcessContainersOptions>) {
    this.directory = directory;
    this.#options = options;
  }

  static async make(options: Partial<ProcessContainersOptions> = {}): Promise<ProcessHost> {
    const directory = await mkdtemp(join(tmpdir(), "mesarch-runs-"));
    if (options.shell !== "/bin/bash") return new ProcessHost(directory, options);
    // On a real host it runs under this name, which puts it into POSIX mode.
    const shell = join(directory, "sh");
    await symlink(options.shell, shell);
    return new ProcessHost(directory, { ...options, shell });
  }

  get runs(): string {
    return join(this.directory, "runs");
  }

  async open(): Promise<ProcessContainers> {
    return ProcessContainers.open({ directory: this.runs, tools: await (tools ??= probeTools(SYSTEM_PATH)), ...this.#options });
  }

  spec(changes: Partial<RunSpec> = {}): RunSpec {
    const runId = randomBytes(16).toString("hex");
    const value = "until [ -e finish ]; do sleep 0.05; done; read -r status < finish; exit $status";
    return { runId, command: { shell: true, value }, environment: {}, sandbox: this.sandbox(runId), ...changes };
  }

  shell(value: string, changes: Partial<RunSpec> = {}): RunSpec {
    return this.spec({ command: { shell: true, value }, ...changes });
  }

  sandbox(runId: string): string {
    return join(this.directory, "sandboxes", runId);
  }

  async output(runId: string, name = "stdout"): Promise<string> {
    return readFile(join(this.sandbox(runId), name), "utf8");
  }

  async finish(runId: string, status: number): Promise<void> {
    const file = join(this.sandbox(runId), "finish");
    await writeFile(`${file}.new`, `${status}\n`);
    await rename(`${file}.new`, file);
  }

  async ledger(runId: string): Promise<Ledger> {
    return parseLedger(await readFile(ledgerPath(join(this.runs, runId)), "utf8"));
  }

  async monitorPid(runId: string): Promise<number> {
    const { start } = await this.ledger(runId);
    if (typeof start !== "object") throw new Error(`no monitor in the ledger of ${runId}`);
    return start.pid;
  }

  /** A run directory as an earlier agent or boot may have left it. */
  async leave(runId: string, ...entries: string[]): Promise<void> {
    const directory = join(this.runs, runId);
    await mkdir(directory, { recursive: true });
    await appendFile(ledgerPath(directory), ["run 1", ...entries, ""].join("\n"));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await using containers = await this.open();
    for (const runId of await containers.list()) {
      await containers.kill(runId, 0);
      await eventually(async () => {
        const state = await containers.inspect(runId);
        if (state.kind === "running" && !state.monitored) await containers.kill(runId, 0);
        return state.kind === "absent" || isFinal(state);
      }, `end of ${runId}`);
    }
    // A late monitor would make its ledger anew in a directory that is being removed.
    await rename(this.runs, `${this.runs}.removed`);
    await rm(this.directory, { recursive: true, force: true });
  }
}
