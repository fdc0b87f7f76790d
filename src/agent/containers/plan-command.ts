/** Prepares the command that a run's monitor starts: a plain process, a container, or a process inside another run's container. */
import { MesarchError } from "../../util/base/errors.ts";
import { makeDirectory } from "../../util/files/make-directory.ts";
import { needsNoNewPrivileges } from "../../core/model/containers/privileges.ts";
import { loginEnvironment } from "../../core/model/access/run-user.ts";
import type { RunSpec } from "../../core/interfaces/containers.ts";
import { type Account, findRunAccount, ownLogin } from "./host/account.ts";
import { withInheritedTelemetry } from "../../core/model/inherited-telemetry.ts";
import { gpuEnvironment } from "./host/gpu-environment.ts";
import { transferSandbox } from "./host/sandbox-owner.ts";
import type { ControlGroups } from "./cgroups/control-groups.ts";
import type { RunDevices } from "./host/gpus.ts";
import type { HostTools } from "./host/host-tools.ts";
import type { ContainerRuntime } from "./oci/runtime.ts";
import { processArguments } from "./oci/configuration.ts";
import { recordProgram, runtimeFiles } from "./oci/runtime-files.ts";
import { findRunUser } from "./oci/granted-user.ts";
import { makeSandbox } from "./monitor/prepare-run.ts";
import type { RunContainer } from "../../core/interfaces/run-container.ts";

export interface CommandHost {
  readonly tools: HostTools;
  readonly runtime?: ContainerRuntime | undefined;
  readonly controlGroups?: ControlGroups | undefined;
}

interface Run {
  readonly spec: RunSpec;
  readonly runDirectory: string;
  readonly devices: RunDevices | undefined;
}

export interface PlannedCommand {
  readonly command: RunSpec;
  /** The user that the monitor starts the command as. Undefined for the agent's own, which includes the runtime. */
  readonly account: Account | undefined;
  /** The owner of the sandbox and the logs. */
  readonly owner: Account | undefined;
  /** Control groups of another run that the command joins. */
  readonly joined?: readonly string[] | undefined;
  /** For a plain process. In a container the runtime sets the flag. */
  readonly noNewPrivileges?: boolean;
}

/** The control group, inside a run's, of the runtime processes that execute commands in its container. */
const VISITORS = "visitors";

export async function planCommand(host: CommandHost, run: Run, signal: AbortSignal | undefined): Promise<PlannedCommand> {
  const { container } = run.spec;
  return (await inParentContainer(host, run)) ?? (container === undefined ? asProcess(host, run) : asContainer(host, run, container, signal));
}

/** A session or nested container of a container runs inside it, and sees no more of the host. Undefined if there is no such parent. */
async function inParentContainer({ runtime, controlGroups }: CommandHost, { spec, runDirectory }: Run): Promise<PlannedCommand | undefined> {
  const { within } = spec;
  if (within === undefined) return undefined;
  const group = controlGroups?.forExec(within, spec.runId);
  const visitor = { ...spec, user: spec.userInside, group, files: runtimeFiles(runDirectory) };
  const nested = spec.attended === true ? undefined : await runtime?.nest(within, runDirectory, visitor);
  const inside = spec.attended === true ? await runtime?.enter(within, visitor) : nested?.command;
  if (inside === undefined) return undefined;
  await makeDirectory(runDirectory, 0o700);
  await recordProgram(runDirectory, {
    kind: nested === undefined ? "session" : "nested",
    name: processArguments(spec.command)[0]!,
    group: group!.directory,
    hasInit: false,
    sparesChildren: false,
    hasTerminal: spec.terminal !== undefined,
  });
  // The runtime's own processes do not count toward the container's limits.
  const joined = await controlGroups?.createInner(within, VISITORS);
  return { command: { ...spec, command: inside, environment: {} }, account: undefined, owner: nested?.owner, joined };
}

async function asProcess({ tools, controlGroups }: CommandHost, { spec, devices }: Run): Promise<PlannedCommand> {
  const { within } = spec;
  const account = await findRunAccount(spec, tools.changeUser);
  const joined = within === undefined ? [] : controlGroups?.limitedBy(within);
  const environment = {
    ...loginEnvironment(account ?? ownLogin(), spec.sandbox),
    ...gpuEnvironment(devices, controlGroups?.enforces.includes("gpus") === true),
    ...withInheritedTelemetry(spec.environment, spec.inheritedTelemetry),
  };
  return { command: { ...spec, environment }, account, owner: account, joined, noNewPrivileges: needsNoNewPrivileges(spec.grant) };
}

async function asContainer(
  { runtime, controlGroups }: CommandHost,
  { spec, runDirectory, devices }: Run,
  container: RunContainer,
  signal: AbortSignal | undefined,
): Promise<PlannedCommand> {
  if (runtime === undefined || controlGroups === undefined) {
    throw new MesarchError("refused", "this host cannot run containers", {
      remedy: "Its agent needs root, control groups, and runc and unshare (packages runc and util-linux). Then restart it.",
    });
  }
  const owner = await findRunUser(spec.user, container.root?.layers, spec.grant, container.ifUserUnknown);
  const account = { name: String(owner.uid), uid: owner.uid, gid: owner.gid };
  await makeDirectory(runDirectory, 0o700);
  await transferSandbox(spec.sandbox, account, spec.grant !== undefined, signal);
  await makeSandbox(spec.sandbox, account);
  const command = await runtime.prepare(runDirectory, spec, owner, controlGroups.forRuntime(spec.runId), devices);
  // The task's environment is in the runtime's configuration.
  return { command: { ...spec, command, environment: {} }, account: undefined, owner: account };
}
