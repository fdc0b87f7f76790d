/** Runs auxiliary commands, such as checks, within a run's limits. When a command ends, all processes that it started are killed. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { type FileHandle, stat } from "node:fs/promises";
import { join } from "node:path";
import { anySignal, onAbort } from "../../util/async/abort.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { SYSTEM_PATH } from "../../util/programs/environment.ts";
import { needsNoNewPrivileges } from "../../core/model/containers/privileges.ts";
import { loginEnvironment } from "../../core/model/access/run-user.ts";
import type { InnerCommand, InnerEnd } from "../../core/interfaces/containers.ts";
import { type Account, findRunAccount, ownLogin } from "./host/account.ts";
import type { ControlGroups } from "./cgroups/control-groups.ts";
import type { HostTools } from "./host/host-tools.ts";
import { joinGroupsPrefix, launcher, launchScript } from "./monitor/launch-script.ts";
import { openLogPipe } from "./io/log-copier.ts";
import { withAgentMarker } from "./orphaned-commands.ts";
import { readLedger } from "./monitor/ledger.ts";
import { openOutput } from "./monitor/prepare-run.ts";
import { findRuntimeFailure } from "./oci/launch-failure.ts";
import type { ContainerRuntime } from "./oci/runtime.ts";
import { readFirstPid, removeRuntimeFiles, runtimeFiles } from "./oci/runtime-files.ts";
import { afterProgramEnds, killMembers } from "./oci/visitors.ts";
import { identify, isExiting, isRunning, signalRemains, signalTree } from "./host/process-identity.ts";

export class InnerProcesses {
  readonly #tools: HostTools;
  readonly #groups: ControlGroups | undefined;
  readonly #runtime: ContainerRuntime | undefined;
  readonly #directory: string;
  /** A controller for each run that has had such a command. It is aborted when the run ends. */
  readonly #runs = new Map<string, AbortController>();

  /** @param directory contains the directories of the runs. */
  constructor(directory: string, tools: HostTools, groups: ControlGroups | undefined, runtime?: ContainerRuntime) {
    this.#directory = directory;
    this.#runtime = runtime;
    this.#tools = tools;
    this.#groups = groups;
  }

  /** Implements `InnerCommands.execute`. System errors are passed on unchanged. */
  async execute(inner: InnerCommand, signal: AbortSignal): Promise<InnerEnd> {
    const { runId, name } = inner;
    using either = anySignal([signal, this.#endSignal(runId)]);
    const files = runtimeFiles(join(this.#directory, runId), `runtime-${name}`);
    const group = this.#groups?.forExec(runId, name);
    // Use the container's own user, because the image may specify a user that the task did not.
    const inside = await this.#runtime?.enter(runId, { ...inner, user: undefined, group, files });
    if (inside !== undefined) await removeRuntimeFiles(files);
    // In a container, the runtime switches the user.
    const account = inside === undefined ? await findRunAccount(inner, this.#tools.changeUser) : undefined;
    const environment = { ...loginEnvironment(account ?? ownLogin(), inner.sandbox), ...inner.environment };
    const command = inside === undefined ? withAgentMarker({ ...inner, environment }, this.#directory) : { command: inside, environment: {} };
    const script = launchScript(command, this.#tools);
    const child = await this.#start(inner, account, inside === undefined && needsNoNewPrivileges(inner.grant), either.signal);
    // The shell cannot exit before it has received its script, so it can still be identified.
    const leader = identify(child.pid!);
    child.stdin!.on("error", () => {}).end(script);
    const endGroup = (): void => this.#groups?.killCommand(runId, name);
    const stopListening = onAbort(either.signal, () => {
      if (leader !== undefined) signalTree(leader, "SIGKILL");
      endGroup();
    });
    const exited = new AbortController();
    // If the end cannot be seen, the caller's timeout applies.
    if (inside !== undefined) afterProgramEnds(files, exited.signal, () => killMembers(group!.directory)).catch(() => {});
    try {
      if (child.exitCode === null && child.signalCode === null) await once(child, "exit");
      either.signal.throwIfAborted();
      // The end of a run is recorded only after its output is in the log. A failure until then is no finding about the task.
      if (child.exitCode !== 0 && (await hasProgramEnded(join(this.#directory, runId)))) throw endedError(runId);
      const failure = inside !== undefined && child.exitCode !== 0 ? await findRuntimeFailure(files) : undefined;
      return { status: failure?.status ?? child.exitCode ?? undefined, signal: child.signalCode ?? undefined };
    } finally {
      exited.abort();
      stopListening();
      if (leader !== undefined) signalRemains(leader, "SIGKILL");
      endGroup();
    }
  }

  /** Kills the auxiliary commands of a run that has ended, including those started by an earlier agent process. */
  end(runId: string): void {
    this.#groups?.killInner(runId);
    this.#runs.get(runId)?.abort(endedError(runId));
    this.#runs.delete(runId);
  }

  /** Spawns a shell that waits for its script on stdin. */
  async #start(
    { runId, name, sandbox, grant }: InnerCommand,
    account: Account | undefined,
    noNewPrivileges: boolean,
    signal: AbortSignal,
  ): Promise<ChildProcess> {
    const groups = (await this.#groups?.createInner(runId, name)) ?? [];
    // Kill any processes that an earlier agent process left in this group.
    this.#groups?.killCommand(runId, name);
    // The command runs even if the task has replaced its log file with something else.
    const pipe = await openLogPipe(join(this.#directory, runId), "stderr");
    await using output = pipe ?? (await openLog(sandbox, account, grant !== undefined).catch(() => undefined));
    const log = output?.fd ?? "ignore";
    signal.throwIfAborted();
    const [program, ...args] = [...joinGroupsPrefix(groups), ...launcher(account, this.#tools, true, noNewPrivileges)];
    const child = spawn(program!, args, {
      cwd: sandbox,
      detached: true,
      env: { PATH: SYSTEM_PATH },
      stdio: ["pipe", log, log],
    });
    await once(child, "spawn");
    return child;
  }

  #endSignal(runId: string): AbortSignal {
    const end = this.#runs.getOrInsertComputed(runId, () => new AbortController());
    return end.signal;
  }
}

function endedError(runId: string): MesarchError {
  return new MesarchError("cancelled", `run ${runId} has ended`);
}

async function hasProgramEnded(runDirectory: string): Promise<boolean> {
  const first = await readFirstPid(runtimeFiles(runDirectory));
  if (first !== undefined) return isExiting(first);
  const { child } = (await readLedger(runDirectory)) ?? {};
  return typeof child === "object" && !isRunning(child);
}

/** A container's command has no `account`. The runtime gives its output file to the container's user, so that user must own it already. */
async function openLog(sandbox: string, account: Account | undefined, isRestricted: boolean): Promise<FileHandle> {
  if (account !== undefined || !isRestricted) return openOutput(sandbox, "stderr", account);
  const { uid, gid } = await stat(sandbox);
  return openOutput(sandbox, "stderr", { name: String(uid), uid, gid });
}
