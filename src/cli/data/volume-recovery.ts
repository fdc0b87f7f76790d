/** The commands that bring a service back after the loss of a host: `data accept`, `data restore kept` and `data restore directory`. */
import { join, resolve } from "node:path";
import type { Command } from "commander";
import { type ImportPlan, importFiles, planImport } from "../../agent/volumes/import-files.ts";
import type { VolumeDisk } from "../../core/model/volumes/volume-spec.ts";
import type { RemovalView, VolumeView } from "../../frameworks/services/views.ts";
import { delay } from "../../util/async/abort.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { makeDirectory } from "../../util/files/make-directory.ts";
import { type Client, clientCommand, withClient } from "../client.ts";
import { agentOptions } from "../config/agent-options.ts";
import { UsageError } from "../config/usage-error.ts";
import { type Io, stopSignal } from "../io.ts";
import { call, details, pathOf } from "../services/requests.ts";
import { keptNote, parseIndex, volumesOfIndex } from "./volumes.ts";

const POLL_MS = 250;
/** In addition to the instance's grace period. */
const STOP_TIMEOUT_MS = 120_000;

interface AcceptResponse {
  readonly accepted: readonly number[];
  /** After a restore of etcd, it explains why the index still waits. */
  readonly doubt?: string;
  /** The acceptance was for silent hosts or a restored machine, and a lost volume needs another one. */
  readonly isHeld?: true;
}

export function defineAccept(command: Command, io: Io): void {
  command.arguments("<id> [index]").description("let instances whose volumes were lost serve clients with the data they have now");
  clientCommand(command)
    .option("--host-is-off", "after a restore of etcd: state that the hosts which have not reported are off")
    .action((id: string, index: string | undefined, { hostIsOff }: { hostIsOff?: boolean }) =>
      withClient(command, io, async (client) => {
        const { accepted, doubt, isHeld } = await acceptData(client, id, index === undefined ? undefined : parseIndex(index), hostIsOff);
        if (doubt !== undefined) client.note(`instance ${index} of ${id} still waits: ${doubt}`);
        const held = index === undefined ? "an instance" : `instance ${index}`;
        if (isHeld === true) client.note(`${held} of ${id} still gets no traffic; see mesarch service status ${id}`);
        const none =
          index === undefined ? `no instance of ${id} is held; to end an import, name its index` : `no instance of ${id} was waiting for that`;
        const message = accepted.length === 0 ? none : `accepted the data of ${id}, instance ${accepted.join(", ")}`;
        await client.done("accept", id, message);
      }),
    );
}

export function defineRestoreKept(command: Command, io: Io): void {
  command.arguments("<id> [removed]").description("return an instance to volumes that it had before, and keep its present ones");
  clientCommand(command)
    .option("--force", "switch although the host of the earlier volumes has not returned")
    .addHelpText("after", "\nName the kept volumes by the time that mesarch data kept shows. Without it, the command changes nothing.")
    .action((id: string, version: string | undefined, { force = false }: { force?: boolean }) =>
      withClient(command, io, async (client) => {
        const query = new URLSearchParams({ force: String(force), ...(version !== undefined && { version }) });
        const { kept } = (await call(client, { method: "POST", path: `${pathOf("switch-back", id)}?${query}` })) as { kept?: RemovalView };
        if (kept !== undefined) client.note(keptNote(kept));
        await client.done("switch-back", id, `the instance of ${id} restarts on its earlier volumes`);
      }),
    );
}

export function defineRestoreDirectory(command: Command, io: Io): void {
  command.arguments("<id> <index> <directory...>").description("on the host of an instance: import files that replace those of its volumes");
  clientCommand(command)
    .option("--work-dir <path>", "the work directory of this host's agent", String(agentOptions.workDir.default))
    .addHelpText("after", "\nName one directory for each volume, in the order of the definition. The instance is stopped during the copy.")
    .action((id: string, index: string, directories: string[], { workDir }: { workDir: string }) =>
      withClient(command, io, (client) => importVolumes(client, id, parseIndex(index), directories, resolve(workDir))),
    );
}

async function importVolumes(client: Client, id: string, index: number, directories: readonly string[], workDir: string): Promise<void> {
  const volumes = await volumesOfIndex(client, id, index);
  if (directories.length !== volumes.length) {
    throw new UsageError(`name one directory for each volume, in this order: ${volumes.map(({ containerPath }) => containerPath).join(", ")}`);
  }
  const plans = await Promise.all(volumes.map((volume, position) => planFor(workDir, volume, directories[position]!)));
  await call(client, { method: "POST", path: `${pathOf("import", id)}?${new URLSearchParams({ volume: volumes[0]!.persistenceId })}` });
  client.note(`stopping instance ${index} of ${id}`);
  await awaitStop(client, id, index);
  const parent = join(workDir, "volumes-before-import");
  await makeDirectory(parent, 0o700);
  for (const [position, plan] of plans.entries()) {
    const saved = join(parent, `${volumes[position]!.persistenceId}-${Date.now()}`);
    client.note(`copying ${plan.source}; the files that it replaces are kept in ${saved}`);
    await importFiles(plan, saved);
  }
  await acceptData(client, id, index);
  await client.done("import", id, `instance ${index} of ${id} starts with the imported files`);
}

async function planFor(workDir: string, { persistenceId: id, role = "", source, host }: VolumeView, directory: string): Promise<ImportPlan> {
  const disk: VolumeDisk = source === undefined ? { type: "ROOT" } : { type: source.type === "path" ? "PATH" : "MOUNT", root: source.root ?? "" };
  const plan = await planImport(workDir, { role, id, disk, bytes: 0, isShared: false }, directory);
  if (plan !== undefined) return plan;
  throw new MesarchError("not_found", `the volume ${id} is on ${host}, and not in ${workDir}`, {
    remedy: `Run this command as root on ${host}, with the --work-dir of its agent.`,
  });
}

async function awaitStop(client: Client, id: string, index: number): Promise<void> {
  using stop = stopSignal(client.io);
  const began = performance.now();
  for (;;) {
    const { instances, app } = await details(client, id);
    if (!instances.some((instance) => instance.index === index)) return;
    if (performance.now() - began > STOP_TIMEOUT_MS + (app.taskKillGracePeriodSeconds ?? 0) * 1_000) {
      throw new MesarchError("timed_out", `instance ${index} of ${id} has not stopped, so nothing was copied`, {
        remedy: `Repeat the command, or let the instance start again with mesarch data accept ${id} ${index}.`,
      });
    }
    await delay(POLL_MS, stop.signal);
  }
}

async function acceptData(client: Client, id: string, index: number | undefined, isHostOff: boolean = false): Promise<AcceptResponse> {
  const path = `${pathOf("accept", id)}${index === undefined ? "" : `?index=${index}${isHostOff ? "&hostIsOff=true" : ""}`}`;
  return (await call(client, { method: "POST", path })) as AcceptResponse;
}
