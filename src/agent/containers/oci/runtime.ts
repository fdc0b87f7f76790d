/**
 * Runs containers. The command of a container's run is `runc`, under the same monitor as any other command. The root is mounted just
 * before runc starts, in a separate mount namespace, so that no mounts remain however the run ends.
 */
import { randomBytes } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import { mkdir, readFile, realpath, rm, rmdir, writeFile } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { MesarchError } from "../../../util/base/errors.ts";
import { makeDirectory } from "../../../util/files/make-directory.ts";
import { replaceFile } from "../../../util/files/replace-file.ts";
import { withInheritedTelemetry } from "../../../core/model/inherited-telemetry.ts";
import { SYSTEM_PATH } from "../../../util/programs/environment.ts";
import { ProgramError, runProgram, TOOL_TIMEOUT_MS } from "../../../util/programs/run-program.ts";
import type { RunCommand, RunSpec, WindowSize } from "../../../core/interfaces/containers.ts";
import type { RunContainer } from "../../../core/interfaces/run-container.ts";
import { CapabilityInfo_Capability as Capability } from "../../../wire/gen/mesos/v1/mesos.ts";
import type { RuntimeGroups, ExecGroup } from "../cgroups/control-groups.ts";
import type { Account } from "../host/account.ts";
import type { RunDevices } from "../host/gpus.ts";
import { quote, TERMINAL_DEFAULTS } from "../monitor/launch-script.ts";
import { makeSandbox } from "../monitor/prepare-run.ts";
import { blockAbsentVolumes } from "./absent-volumes.ts";
import { findAddedGroups } from "./added-groups.ts";
import { checkCapabilities } from "./capabilities.ts";
import {
  type Configuration,
  type ContainerUser,
  configurationOf,
  type Process,
  processArguments,
  processEnvironment,
  processTerminal,
  processUser,
} from "./configuration.ts";
import { waitForStateFile } from "./creation.ts";
import { readyDockerVolumes } from "./docker-volumes.ts";
import { prepareAccountFiles } from "./account-files.ts";
import { findRunUser } from "./granted-user.ts";
import { findDeviceNodes } from "./host-devices.ts";
import { prepareNameFiles } from "./host-names.ts";
import { addInit, findInitTools, type InitTools, programEnvironment } from "./init.ts";
import { relayLines } from "./loopback-relay.ts";
import { mountLine } from "./mount-line.ts";
import { type ProtectedMountPoints, protectMountPoints } from "./mount-points.ts";
import { hasWritableSource, mountAccessLines, mountPointLines } from "./nested-mounts.ts";
import {
  hasNestedSandbox,
  mountNestedSandbox,
  nestedSandboxPath,
  type SharedMounts,
  sharedMountsOf,
  shareNestedSandboxes,
  unmountNestedSandbox,
} from "./nested-sandboxes.ts";
import { imageCopyLines } from "./image-copies.ts";
import { readOwnSeccompProfile, withEnvironmentFiles } from "./parameter-files.ts";
import { hasRecursiveReadOnly, withReadOnlySubmounts } from "./read-only-mounts.ts";
import { countsSwap } from "./resource-overrides.ts";
import { checkGrant, checkMountPoints, withoutImageDevices } from "./restriction.ts";
import { NO_LIMIT, ownHardLimits } from "./rlimits.ts";
import type { SeccompProfile } from "./seccomp-profile.ts";
import { recordProgram, type RuntimeFiles, runtimeFiles } from "./runtime-files.ts";
import { prepareImageVolumes, prepareSecretVolumes, stageReplaceableVolumes, stageVolumes } from "./volumes.ts";

/** Node has `JSON.rawJSON`, but TypeScript's library does not declare it yet. */
const raw = JSON as unknown as { rawJSON(text: string): unknown };

/** Names below the directory of a run. */
const BUNDLE = "container";
const ROOT = "root";
const IMAGES = "images";
const VOLUMES = "volumes";
const STATE = "state";
const USERS = "users.json";
const MOUNTS = "mounts.sh";

/** The image layers in which to look up users, stored for commands that enter the container later. */
interface Users {
  readonly layers: readonly string[] | undefined;
}

/** A command to execute in a running container. */
export interface ExecSpec extends Pick<RunSpec, "command" | "environment" | "terminal" | "sandbox" | "grant"> {
  readonly user: string | undefined;
  /** Defaults to the container's group. */
  readonly group?: ExecGroup | undefined;
  readonly files: RuntimeFiles;
}

/** The descriptor from which the runtime reads the process specification. */
const PROCESS_FD = 9;

/** Prints the path of runc. */
const FIND = [
  "runc=$(PATH=$PATH:$1 && command -v runc) && case $runc in /*) ;; *) false ;; esac",
  "unshare --mount --propagation slave true",
  'printf %s "$runc"',
].join(" && ");
/** Succeeds if the runc in $1 has the options used here. They exist since runc 1.1. */
const HAS_OPTIONS = '"$1" run --help | grep -q -e --keep && "$1" exec --help | grep -q -e --cgroup';
/** A runc that hangs must not delay the agent's start for long. It counts as usable, so that containers work once it recovers. */
const OPTIONS_TIMEOUT_MS = 5_000;

/** The protocol's enum lists the kernel's capabilities in the kernel's order, starting at this value. */
const FIRST_CAPABILITY = Capability.CHOWN;

export interface ContainerRuntimeOptions {
  /** The directories that contain run directories. */
  readonly runs: readonly string[];
  /** Directories that are hidden from containers, except for each container's own sandbox. */
  readonly hidden: readonly string[];
  /** The maximum number of processes and threads in one container. */
  readonly maxProcesses?: number | undefined;
  /** If false, memory beyond a container's limit is not swapped out. */
  readonly swaps?: boolean | undefined;
  /** The directory of the named volumes. If it is absent, a task that uses a named volume is refused. */
  readonly namedVolumes?: string | undefined;
  /** Replaces the default profile. */
  readonly seccompProfile?: SeccompProfile | undefined;
  /** Whether the kernel has the mount option `rro`. By default its version decides. */
  readonly hasRecursiveReadOnly?: boolean;
}

export class ContainerRuntime {
  readonly #options: ContainerRuntimeOptions;
  readonly #runc: string;
  readonly #ownCapabilities = ownCapabilities();
  #initTools: Promise<InitTools | undefined> | undefined;

  private constructor(options: ContainerRuntimeOptions, runc: string) {
    this.#options = options;
    this.#runc = runc;
  }

  /** Searches the system directories for runc, then the agent's PATH. If runc does not work, calls `onProblem` and returns undefined. */
  static async open(options: ContainerRuntimeOptions, onProblem: (problem: unknown) => void = () => {}): Promise<ContainerRuntime | undefined> {
    try {
      const { stdout } = await runProgram("/bin/sh", ["-c", FIND, "sh", process.env["PATH"] ?? SYSTEM_PATH], { timeoutMs: TOOL_TIMEOUT_MS });
      await runProgram("/bin/sh", ["-c", HAS_OPTIONS, "sh", stdout], { timeoutMs: OPTIONS_TIMEOUT_MS }).catch((error: unknown) => {
        if (!(error instanceof ProgramError) || error.failure !== "timeout") throw error;
      });
      return new ContainerRuntime(options, stdout);
    } catch (cause) {
      onProblem(new Error("runc 1.1 or later is not installed, or unshare cannot create a mount namespace", { cause }));
      return undefined;
    }
  }

  /**
   * Writes what the runtime needs into the run's directory, and returns the command that starts it as the agent's own user.
   * Rejects with a system error, or `invalid`.
   */
  async prepare(runDirectory: string, spec: RunSpec, user: ContainerUser, groups: RuntimeGroups, devices?: RunDevices): Promise<RunCommand> {
    const { grant, sandbox } = spec;
    const { maxProcesses, swaps, namedVolumes, hasRecursiveReadOnly: hasRro = hasRecursiveReadOnly() } = this.#options;
    const bounds = { ...(maxProcesses !== undefined && { maxProcesses }), ...(swaps === false && { swaps }) };
    if (grant !== undefined) checkGrant(spec.container!, grant, ownHardLimits(), { ...bounds, limits: spec.limits });
    checkCapabilities(spec.container!, this.#ownCapabilities);
    const container = grant === undefined ? spec.container! : withoutImageDevices(spec.container!);
    const bundle = join(runDirectory, BUNDLE);
    await mkdir(join(bundle, ROOT), { recursive: true, mode: 0o700 });
    // runc rejects a root whose path has a symbolic link, such as one that leads to the work directory.
    const rootDirectory = await realpath(join(bundle, ROOT));
    const names = await prepareNameFiles(bundle, rootDirectory, container);
    const own =
      grant === undefined
        ? await stageReplaceableVolumes(container, sandbox, user, join(bundle, VOLUMES))
        : await stageVolumes(container, { sandbox, grant }, user, join(bundle, VOLUMES));
    const images = await prepareImageVolumes(container, join(bundle, IMAGES));
    const secrets = await prepareSecretVolumes(container, bundle, user, grant);
    const copies = imageCopyLines(container, own.volumes, rootDirectory, grant && user);
    const docker = await readyDockerVolumes(spec.runId, container, { bundle, root: rootDirectory, named: namedVolumes });
    const others = [...images.volumes, ...secrets.volumes, ...docker.volumes];
    const blocked = blockAbsentVolumes(container, own.volumes, others);
    const all = [...others, ...blocked.volumes];
    const changeable = [...images.volumes, ...docker.tmpfs, ...own.volumes.filter((_, at) => hasWritableSource(container.volumes[at]!))];
    const access = mountAccessLines(container, { images: images.volumes, tmpfs: docker.tmpfs }, user, grant !== undefined);
    const inside = container.root === undefined ? [] : [...access, ...mountPointLines(all, changeable)];
    const volumes = hasRro ? all : await withReadOnlySubmounts(all);
    const nested = await shareNestedSandboxes(bundle, { ...container, volumes }, this.#options.hidden[0]);
    const points: ProtectedMountPoints =
      grant !== undefined && container.root === undefined ? await protectMountPoints(volumes, sandbox, user) : { volumes, lines: [] };
    if (grant !== undefined) checkMountPoints([...points.volumes, ...(container.devices ?? [])], grant);
    const configuration = configurationOf({
      spec: { ...spec, environment: withInheritedTelemetry(await withEnvironmentFiles(spec, user), spec.inheritedTelemetry) },
      container: { ...container, volumes: [...nested.volumes, ...points.volumes] },
      user,
      rootDirectory,
      groupPath: groups.path,
      isUnified: groups.isUnified,
      // The runtime would create a missing one on the host, where it could pass for a disk.
      hidden: this.#options.hidden.filter((directory) => existsSync(directory)),
      files: { ...names.files, ...(await prepareAccountFiles(bundle, container, user)) },
      ownCapabilities: this.#ownCapabilities,
      ...bounds,
      countsSwap: container.resources === undefined || countsSwap(groups),
      hasRecursiveReadOnly: hasRro,
      deviceNodes: await findDeviceNodes(container, { user, grant, withheld: devices?.withheld ?? [] }),
      addedGroupIds: await findAddedGroups(spec),
      seccompProfile: (await readOwnSeccompProfile(spec, user)) ?? this.#options.seccompProfile,
      devices,
    });
    const hooks = blocked.hooks.concat(points.hook ?? []);
    if (hooks.length > 0) configuration.hooks = { createRuntime: hooks };
    const name = configuration.process.args[0]!;
    const hasInit = await this.#addInit(configuration, container);
    const sparesChildren = container.stopsProgramOnly === true;
    const sharesProcesses = container.sharesProcesses === true;
    await recordProgram(
      runDirectory,
      { kind: "container", name, group: groups.directory, hasInit, sparesChildren, sharesProcesses, hasTerminal: spec.terminal !== undefined },
      { signal: container.stopSignal, stateFile: join(bundle, STATE, spec.runId, "state.json") },
    );
    const users: Users = { layers: container.root?.layers };
    await replaceFile(join(bundle, USERS), JSON.stringify(users), { mode: 0o600 });
    await replaceFile(join(bundle, "config.json"), toRuntimeJson(configuration), { mode: 0o600 });
    const lines = [
      ...names.lines,
      ...secrets.lines,
      ...nested.lines,
      ...(await inFile(join(bundle, MOUNTS), [images.lines, docker.lines, own.lines, copies, blocked.lines, inside, points.lines].flat())),
      ...(container.loopbackRelay === undefined ? [] : relayLines(bundle, container.loopbackRelay, user, grant !== undefined)),
    ];
    const script = this.#script(bundle, spec, container, lines, groups.own);
    return { shell: false, value: "unshare", arguments: ["unshare", "--mount", "--propagation", "slave", "/bin/sh", "-c", script] };
  }

  /** Returns whether the container got an init process. Rejects with `refused` if it must have one and cannot. */
  async #addInit(configuration: Configuration, { init, root }: RunContainer): Promise<boolean> {
    if (init === undefined) return false;
    const tools = await (this.#initTools ??= findInitTools().catch(() => undefined));
    // The failure may have been temporary.
    if (tools === undefined) this.#initTools = undefined;
    const isAdded = tools !== undefined && addInit(configuration, tools, root !== undefined);
    if (isAdded || init === "optional") return isAdded;
    throw new MesarchError("refused", "this host cannot give the container an init process", {
      remedy: "It needs ldd, setsid, sleep and the env of GNU coreutils 8.30 or newer.",
    });
  }

  /**
   * Waits until the runtime has created the container and set its limits, which happens after the run becomes visible, or until the run
   * has ended. Returns the bundle directory, or undefined if the run is not a container. Rejects with `timed_out` or a system error.
   */
  async waitUntilCreated(runId: string, signal?: AbortSignal): Promise<string | undefined> {
    const bundle = this.#options.runs.map((directory) => join(directory, runId, BUNDLE)).find(existsSync);
    if (bundle === undefined) return undefined;
    await waitForStateFile(dirname(bundle), join(bundle, STATE, runId, "state.json"), undefined, signal);
    return bundle;
  }

  /**
   * Like `enter`, for a nested container: it gets its own sandbox, which this creates for `owner` and mounts into the container.
   * `runDirectory` is that of the nested run.
   */
  async nest(
    runId: string,
    runDirectory: string,
    execSpec: ExecSpec,
  ): Promise<{ readonly command: RunCommand; readonly owner: Account } | undefined> {
    const bundle = await this.waitUntilCreated(runId);
    if (bundle === undefined) return undefined;
    const configuration = await readConfiguration(bundle);
    const { uid, gid } = await execUser(bundle, configuration, execSpec);
    const owner = { name: String(uid), uid, gid };
    await makeDirectory(runDirectory, 0o700);
    await makeSandbox(execSpec.sandbox, owner);
    if (nestedSandboxPath(bundle, configuration, execSpec.sandbox) !== undefined) {
      await mountNestedSandbox(bundle, await readInitPid(bundle, runId), execSpec.sandbox, runDirectory);
    }
    return { command: (await this.enter(runId, execSpec))!, owner };
  }

  /** Returns where later mounts reach a running container, or undefined if the run is not a container. Rejects with `refused` or a system error. */
  async sharedMountsOf(runId: string): Promise<SharedMounts | undefined> {
    const bundle = await this.waitUntilCreated(runId);
    return bundle === undefined ? undefined : sharedMountsOf(bundle, await readConfiguration(bundle), await readInitPid(bundle, runId));
  }

  /** Returns a command that executes `given` in the run's container, by default as its user. Returns undefined if the run is not a container. */
  async enter(runId: string, given: ExecSpec): Promise<RunCommand | undefined> {
    const { command, environment, terminal, group, sandbox } = given;
    const bundle = await this.waitUntilCreated(runId);
    if (bundle === undefined) return undefined;
    const configuration = await readConfiguration(bundle);
    const process = { ...configuration.process, env: programEnvironment(configuration.process.env) };
    const nestedSandbox = basename(sandbox) === runId ? undefined : nestedSandboxPath(bundle, configuration, sandbox);
    const file = join(bundle, `visitor-${randomBytes(8).toString("hex")}.json`);
    // The container's values of these variables take precedence, because they are paths inside it.
    const preserved = nestedSandbox !== undefined && "PATH" in environment ? /^MESOS_SANDBOX=/ : /^(?:MESOS_SANDBOX|PATH)=/;
    const preservedVariables = process.env.filter((variable) => preserved.test(variable));
    const execSpec: Process = {
      ...process,
      ...processTerminal(terminal),
      user: await execUser(bundle, configuration, given),
      cwd: nestedSandbox ?? process.cwd,
      args: processArguments(command),
      env: [
        ...(terminal === undefined ? [] : processEnvironment(TERMINAL_DEFAULTS)),
        ...process.env,
        ...processEnvironment(environment),
        ...preservedVariables,
        ...(nestedSandbox === undefined ? [] : [`MESOS_SANDBOX=${nestedSandbox}`]),
      ],
    };
    await writeFile(file, toRuntimeJson(execSpec), { mode: 0o600 });
    // Delete the file once it is open, because a check may run every second for years.
    const opened = [
      ...disableOutputProcessing(terminal),
      `exec ${PROCESS_FD}< ${quote(file)}`,
      `rm ${quote(file)}`,
      ...(group === undefined ? [] : [`mkdir -p ${quote(group.directory)}`]),
    ];
    const groupArguments = group === undefined ? [] : ["--cgroup", group.name];
    const runtime = this.#runcLine(bundle, given.files, "exec", "--process", `/proc/self/fd/${PROCESS_FD}`, ...groupArguments, runId);
    return { shell: true, value: [...opened, `exec ${runtime}`].join(" && ") };
  }

  #script(bundle: string, { runId, terminal }: RunSpec, { root }: RunContainer, more: readonly string[], ownGroups: readonly string[]): string {
    const directory = join(bundle, ROOT);
    const mounts = root === undefined ? hostRoot(directory) : root.mounts.map((mount) => mountLine(mount, directory));
    const files = runtimeFiles(dirname(bundle));
    const runtime = this.#runcLine(bundle, files, "run", "--keep", "--bundle", bundle, runId);
    // The errors of these commands go to the runtime's log, and to the task's if the runtime is not reached.
    const logErrors = `exec 8>&2 2>> ${quote(files.log)} && trap ${quote(`cat ${quote(files.log)} >&8`)} EXIT`;
    return [logErrors, ...ownGroups.map(moveInto), ...mounts, ...more, ...disableOutputProcessing(terminal), `exec ${runtime} 2>&8 8>&-`].join(
      " &&\n",
    );
  }

  #runcLine(bundle: string, { log, pid }: RuntimeFiles, action: "run" | "exec", ...args: readonly string[]): string {
    const options = ["--root", join(bundle, STATE), "--log", log, "--log-format", "json"];
    return [this.#runc, ...options, action, "--pid-file", pid, ...args].map(quote).join(" ");
  }
}

/** Returns shell commands that run `lines` from a file. Those for many volumes do not fit into one argument. */
async function inFile(file: string, lines: readonly string[]): Promise<string[]> {
  if (lines.length === 0) return [];
  await replaceFile(file, lines.join(" &&\n"), { mode: 0o600 });
  return [`. ${quote(file)}`];
}

export async function readConfiguration(bundle: string): Promise<Configuration> {
  return JSON.parse(await readFile(join(bundle, "config.json"), "utf8")) as Configuration;
}

async function readInitPid(bundle: string, runId: string): Promise<number> {
  return (JSON.parse(await readFile(join(bundle, STATE, runId, "state.json"), "utf8")) as { readonly init_process_pid: number }).init_process_pid;
}

async function execUser(bundle: string, { process }: Configuration, { user, grant }: ExecSpec): Promise<Process["user"]> {
  if (user === undefined) return process.user;
  const { layers } = JSON.parse(await readFile(join(bundle, USERS), "utf8")) as Users;
  const found = await findRunUser(user, layers, grant, "host");
  // `restriction` explains why a restricted container may have no supplementary groups.
  return processUser(grant !== undefined && process.user.additionalGids === undefined ? { ...found, groups: [] } : found);
}

/** Disables output processing on the outer terminal, because the container's terminal does it. The runtime does so too, but too late. */
function disableOutputProcessing(terminal: WindowSize | undefined): string[] {
  return terminal === undefined ? [] : ["{ stty -opost || :; }"];
}

/** Returns a shell command that moves all processes of the run into `group`, including the holder of its terminal. */
function moveInto(group: string): string {
  const [from, to] = [dirname(group), group].map((directory) => quote(join(directory, "cgroup.procs")));
  return `mkdir -p ${quote(group)} && echo 0 > ${to} && { while read -r other; do echo "$other" > ${to}; done < ${from}; :; }`;
}

/** Bind-mounts the host's whole tree except /proc, /sys and /dev, of which the container gets its own. */
function hostRoot(directory: string): string[] {
  const own = ["proc", "sys", "dev"].map((name) => quote(join(directory, name))).join(" ");
  return [`mount --rbind / ${quote(directory)}`, `{ umount --recursive --lazy ${own} 2> /dev/null || :; }`];
}

function isContainer(runDirectory: string): boolean {
  return existsSync(join(runDirectory, BUNDLE));
}

/** Whether the runtime stands between the monitor and the command of this run: it is a container, or is nested in one. */
export function isUnderRuntime(runDirectory: string): boolean {
  return isContainer(runDirectory) || hasNestedSandbox(runDirectory);
}

/** Removes the runtime's files from the run's directory. Nothing is mounted there, so no other files can be deleted. */
export async function removeContainer(runDirectory: string): Promise<void> {
  if (!isUnderRuntime(runDirectory)) return;
  const bundle = join(runDirectory, BUNDLE);
  await unmountNestedSandbox(runDirectory);
  await rmdir(join(bundle, ROOT)).catch(ignoreMissing);
  await rm(bundle, { recursive: true, force: true });
}

/** Serializes a configuration. `NO_LIMIT` is written as 2^64 - 1, which a double cannot represent. */
export function toRuntimeJson(value: unknown): string {
  return JSON.stringify(value, (_, each: unknown) => (each === NO_LIMIT ? raw.rawJSON(String(2n ** 64n - 1n)) : each));
}

function ownCapabilities(): ReadonlySet<string> {
  const mask = BigInt(`0x${/^CapBnd:\s*([0-9a-f]+)$/m.exec(readFileSync("/proc/self/status", "latin1"))?.[1] ?? "0"}`);
  const known = Object.entries(Capability).filter(([, number]) => number >= FIRST_CAPABILITY);
  return new Set(known.flatMap(([name, number]) => ((mask >> BigInt(number - FIRST_CAPABILITY)) & 1n ? [`CAP_${name}`] : [])));
}

function ignoreMissing(error: NodeJS.ErrnoException): void {
  if (error.code !== "ENOENT") throw error;
}
