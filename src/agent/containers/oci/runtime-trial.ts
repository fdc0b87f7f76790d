/** Runs an empty container, which distinguishes a fault of the host's runtime from one of a task (8.21). */
import { randomBytes } from "node:crypto";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import type { RunSpec, TrialResult } from "../../../core/interfaces/containers.ts";
import { makeDirectory } from "../../../util/files/make-directory.ts";
import { failureReason, ProgramError, runProgram } from "../../../util/programs/run-program.ts";
import type { ControlGroups } from "../cgroups/control-groups.ts";
import { joinGroupsPrefix } from "../monitor/launch-script.ts";
import { processArguments } from "./configuration.ts";
import { type ContainerRuntime, removeContainer } from "./runtime.ts";
import { runtimeFiles } from "./runtime-files.ts";
import { findRuntimeFailure } from "./launch-failure.ts";
import { printable } from "../../../util/base/printable.ts";

/** An empty container takes a fraction of a second. */
const TIMEOUT_MS = 20_000;
const MAX_CAUSE_LENGTH = 300;
const ROOT = { uid: 0, gid: 0, groups: [] };

export class RuntimeTrial {
  readonly #runtime: ContainerRuntime;
  readonly #groups: ControlGroups;
  readonly #directory: string;
  readonly #timeoutMs: number;
  readonly #id = `trial-${randomBytes(8).toString("hex")}`;

  /** `directory` is replaced by each trial. */
  constructor(runtime: ContainerRuntime, groups: ControlGroups, directory: string, timeoutMs = TIMEOUT_MS) {
    this.#runtime = runtime;
    this.#groups = groups;
    this.#directory = directory;
    this.#timeoutMs = timeoutMs;
  }

  /** One call at a time. Rejects if the container cannot be prepared, or with the signal's reason. */
  async run(signal: AbortSignal): Promise<TrialResult> {
    // An earlier trial has outlasted SIGKILL.
    if (this.#groups.processesIn(this.#id).length > 0) return { kind: "hangs" };
    try {
      await this.#run(signal);
      return { kind: "works" };
    } catch (error) {
      if (!(error instanceof ProgramError)) throw error;
      if (error.failure === "timeout") return { kind: "hangs" };
      const logged = await findRuntimeFailure(runtimeFiles(this.#directory));
      return { kind: "fails", cause: logged?.cause ?? printable(failureReason(error).slice(-MAX_CAUSE_LENGTH)) };
    } finally {
      this.#groups.signal(this.#id, "SIGKILL");
      await this.#groups.remove(this.#id).catch(() => {});
      await this.#removeFiles();
    }
  }

  async #run(signal: AbortSignal): Promise<void> {
    const [runId, sandbox] = [this.#id, join(this.#directory, "sandbox")];
    await this.#removeFiles();
    await makeDirectory(sandbox, 0o700);
    const container = { sandbox, workingDirectory: sandbox, volumes: [] };
    const spec: RunSpec = { runId, command: { shell: true, value: ":" }, environment: {}, sandbox, container };
    const groups = await this.#groups.create(runId, {}, true);
    const command = await this.#runtime.prepare(this.#directory, spec, ROOT, this.#groups.forRuntime(runId));
    const [shell, ...args] = [...joinGroupsPrefix(groups), ...processArguments(command)];
    await runProgram(shell!, args, { timeoutMs: this.#timeoutMs, cwd: "/", signal });
  }

  async #removeFiles(): Promise<void> {
    await removeContainer(this.#directory);
    await rm(this.#directory, { recursive: true, force: true });
  }
}
