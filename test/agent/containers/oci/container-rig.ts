/** Real containers for tests, on the host's root or in a small image. */
import type { ExecutionContext } from "ava";
import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { readdirSync } from "node:fs";
import { copyFile, mkdir, rmdir, symlink, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { ControlGroups } from "../../../../src/agent/containers/cgroups/control-groups.ts";
import { ContainerRuntime } from "../../../../src/agent/containers/oci/runtime.ts";
import type { ProcessContainers, ProcessContainersOptions } from "../../../../src/agent/containers/process-containers.ts";
import type { RunCommand, RunSpec, RunState } from "../../../../src/core/interfaces/containers.ts";
import type { RunContainer } from "../../../../src/core/interfaces/run-container.ts";
import { missingProgram, Runc } from "../../../support/hosts/host-programs.ts";
import { eventually, ObservedRuns } from "../observed-runs.ts";
import { ProcessHost } from "../process-host.ts";
import { missingUnless } from "../../../support/prerequisites.ts";

const groupName = `mesarch-test-${randomBytes(4).toString("hex")}`;
export const controlGroups = await ControlGroups.open(groupName);

export const Containers = {
  missing: Runc.missing ?? missingUnless(controlGroups !== undefined, "writable control groups") ?? missingProgram("busybox"),
};

/** No test waits this long, so a run that ends did not wait for the end of its grace period. */
export const LONG_GRACE_MS = 3_600_000;

export async function removeControlGroups(): Promise<void> {
  for (const name of ["", ...readdirSync("/sys/fs/cgroup")]) await rmdir(join("/sys/fs/cgroup", name, groupName)).catch(() => {});
}

export function program(...words: string[]): RunCommand {
  return { shell: false, value: words[0]!, arguments: words };
}

export class ContainerRig {
  readonly host: ProcessHost;
  containers: ProcessContainers;
  runs: ObservedRuns;

  private constructor(host: ProcessHost, containers: ProcessContainers) {
    this.host = host;
    this.containers = containers;
    this.runs = new ObservedRuns(containers);
  }

  static async open(t: ExecutionContext, options: Partial<ProcessContainersOptions> = {}): Promise<ContainerRig> {
    const directories: string[] = [];
    const host = await ProcessHost.make({ ...options, controlGroups, runtime: await ContainerRuntime.open({ runs: directories, hidden: [] }) });
    directories.push(host.runs);
    const rig = new ContainerRig(host, await host.open());
    t.teardown(async () => {
      const runIds = await rig.containers.list();
      for (const runId of runIds) await rig.containers.kill(runId, 0);
      for (const runId of runIds) await rig.runs.until(runId, ["exited", "lost", "neverRan"]);
      for (const runId of runIds) await rig.containers.remove(runId);
      await rig.containers[Symbol.asyncDispose]();
      await host[Symbol.asyncDispose]();
    });
    return rig;
  }

  async restartAgent(): Promise<void> {
    await this.containers[Symbol.asyncDispose]();
    this.containers = await this.host.open();
    this.runs = new ObservedRuns(this.containers);
  }

  /** An image with BusyBox under these names, and with executable files. */
  async image(applets: readonly string[], files: Readonly<Record<string, string | Uint8Array>> = {}): Promise<Partial<RunContainer>> {
    const source = join(this.host.directory, `image-${randomBytes(4).toString("hex")}`);
    await mkdir(join(source, "bin"), { recursive: true });
    await copyFile(execFileSync("sh", ["-c", "command -v busybox"], { encoding: "utf8" }).trim(), join(source, "bin/busybox"));
    for (const applet of applets) await symlink("busybox", join(source, "bin", applet));
    for (const [path, content] of Object.entries(files)) await writeFile(join(source, path), content, { mode: 0o755 });
    return { root: { mounts: [{ type: "bind", source, options: ["rbind"] }], layers: [source] }, sandbox: "/sandbox", workingDirectory: "/sandbox" };
  }

  /** Starts a plain run if `container` is undefined. */
  async start(command: string | RunCommand, container: Partial<RunContainer> | undefined, changes: Partial<RunSpec> = {}): Promise<RunSpec> {
    const plain = this.host.spec({ command: typeof command === "string" ? { shell: true, value: command } : command, ...changes });
    const { sandbox } = plain;
    const spec = container === undefined ? plain : { ...plain, container: { sandbox, workingDirectory: sandbox, volumes: [], ...container } };
    await this.containers.start(spec);
    return spec;
  }

  async printed({ runId }: RunSpec, text: string): Promise<void> {
    await eventually(async () => (await this.host.output(runId).catch(() => "")).includes(text), `${text} from ${runId}`);
  }

  exited({ runId }: RunSpec): Promise<RunState & { readonly kind: "exited" }> {
    return this.runs.until(runId, "exited");
  }

  /** Runs a command in a session. Resolves when both the command and its output have ended. */
  async exec(parent: RunSpec, command: string | RunCommand, changes: Partial<RunSpec> = {}): Promise<{ status: number; output: string }> {
    const session = await this.start(command, undefined, { sandbox: parent.sandbox, within: parent.runId, attended: true, ...changes });
    let output = "";
    for await (const { data } of this.containers.streams.output(session.runId, new AbortController().signal)) output += Buffer.from(data).toString();
    const { status } = await this.exited(session);
    await this.containers.remove(session.runId);
    return { status, output };
  }
}
