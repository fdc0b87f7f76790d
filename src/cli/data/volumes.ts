/** The commands and questions about the data of services. */
import type { Command } from "commander";
import type { ChangeReport } from "../../frameworks/services/api/native.ts";
import type { RemovalView, VolumeView } from "../../frameworks/services/views.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { printable } from "../../util/base/printable.ts";
import { type Client, clientCommand, withClient } from "../client.ts";
import { UsageError } from "../config/usage-error.ts";
import { confirm, isInteractive } from "../confirm.ts";
import type { Io } from "../io.ts";
import { age, type Kind } from "../output/render.ts";
import { sizeText } from "../resources/views.ts";
import { API, call, pathOf } from "../services/requests.ts";

const YES_HELP = "confirm; required without a terminal";

const removals: Kind<RemovalView> = {
  name: "RemovedService",
  columns: [
    { header: "ID", value: ({ id }) => id },
    { header: "REMOVED", value: ({ version }) => version },
    { header: "KEPT", value: keptText },
    { header: "VOLUMES", value: ({ volumes }) => volumes.length, align: "right" },
    { header: "SIZE", value: ({ volumes }) => sizeText(volumes.reduce((sum, { size }) => sum + size, 0)), align: "right" },
    { header: "OWNER", value: ({ owner }) => owner.principal, wide: true },
    { header: "HOSTS", value: ({ volumes }) => [...new Set(volumes.map(({ host }) => host))].join(",") },
    { header: "INSTANCE", value: ({ index }) => index ?? "all" },
  ],
};

export function defineKept(command: Command, io: Io): void {
  command.description("list the kept volumes of removed services, and of wiped or restored instances");
  clientCommand(command).action(() =>
    withClient(command, io, async (client) => client.list(removals, (await call(client, { path: `${API}/removed` })) as RemovalView[])),
  );
}

export function definePurge(command: Command, io: Io): void {
  command.arguments("<id> [removed]").description("destroy the kept volumes of a service now");
  clientCommand(command)
    .option("--copy <host>", "in place of kept volumes: destroy the copy on this host, which is kept beside a current one")
    .option("--index <index>", "the instance whose copy is destroyed", "0")
    .option("-y, --yes", YES_HELP)
    .action((id: string, version: string | undefined, { yes, copy, index }: { yes?: boolean; copy?: string; index: string }) =>
      withClient(command, io, async (client) => {
        if (copy !== undefined && version !== undefined) throw new UsageError("give either the time of kept volumes, or --copy");
        if (copy !== undefined) return purgeCopy(client, id, parseIndex(index), copy, yes === true);
        const send = (query: Record<string, string>): Promise<unknown> =>
          call(client, { method: "DELETE", path: `${pathOf("removed", id)}?${new URLSearchParams(query)}` });
        const found = (await send({ dryRun: "true", ...(version !== undefined && { version }) })) as RemovalView;
        if (yes !== true) await confirmDestruction(io, found.id, found.volumes);
        await send({ version: found.version });
        await client.done("purge", found.id, `the kept volumes of ${found.id} are being destroyed`);
      }),
    );
}

async function purgeCopy(client: Client, id: string, index: number, host: string, isConfirmed: boolean): Promise<void> {
  const volumes = (await volumesOfIndex(client, id, index)).map((volume) => ({ ...volume, host }));
  if (!isConfirmed) await confirmDestruction(client.io, `the copy of ${id}`, volumes);
  await call(client, { method: "DELETE", path: `${pathOf("copies", id)}?${new URLSearchParams({ index: String(index), host })}` });
  await client.done("purge", id, printable(`the copy of instance ${index} of ${id} on ${host} is being destroyed`));
}

export function defineWipe(command: Command, io: Io): void {
  command.arguments("<id> <index>").description("start one instance with empty volumes, and destroy its old ones if their host is up");
  clientCommand(command)
    .option("--keep", "keep the old volumes until purged, for mesarch data restore kept")
    .option("-y, --yes", YES_HELP)
    .action((id: string, index: string, { keep, yes }: { keep?: boolean; yes?: boolean }) =>
      withClient(command, io, async (client) => {
        const volumes = await volumesOfIndex(client, id, parseIndex(index));
        const volume = volumes[0]!.persistenceId;
        if (yes !== true) await (keep === true ? confirmEmptyStart : confirmDestruction)(io, id, volumes);
        await call(client, { method: "POST", path: `${pathOf(keep === true ? "set-aside" : "wipe", id)}?${new URLSearchParams({ volume })}` });
        // Release 0.2.0 has no such list, and the wipe has succeeded in any case.
        const all = (await call(client, { path: `${API}/removed` }).catch(() => [])) as RemovalView[];
        const kept = all.find((removal) => removal.volumes.some(({ persistenceId }) => persistenceId === volume));
        if (kept !== undefined) client.note(keptNote(kept));
        await client.done("wipe", id, `instance ${index} of ${id} gets empty volumes`);
      }),
    );
}

export function parseIndex(index: string): number {
  if (!/^\d+$/.test(index)) throw new UsageError(`"${index}" must be the index of an instance, such as 0`);
  return Number(index);
}

export async function volumesOfIndex(client: Client, id: string, index: number): Promise<VolumeView[]> {
  const all = (await call(client, { path: pathOf("volumes", id) })) as VolumeView[];
  const volumes = all.filter((each) => each.index === index);
  if (volumes.length > 0) return volumes;
  throw new MesarchError("not_found", `instance ${index} of ${id} has no volumes`, { remedy: `See mesarch service status ${id}.` });
}

export function keptNote(removal: RemovalView): string {
  const { id, version, volumes } = removal;
  return printable(`the volumes on ${volumes[0]?.host} are kept ${keptText(removal)}; mesarch data restore kept ${id} ${version} returns to them`);
}

function keptText({ keptUntil, awaitsHost, untilPurged }: RemovalView): string {
  if (awaitsHost === true && untilPurged !== true) return "for their host's return";
  return keptUntil === undefined ? "until purged" : `for ${age(Math.max(0, keptUntil - Date.now()))}`;
}

/** Asks if the change of this dry run removes a service that has volumes. */
export async function confirmRemoval(io: Io, { changes, volumeRetentionMs, keepsVolumes }: ChangeReport): Promise<void> {
  // A framework of release 0.2.0 does not list the volumes.
  const affected = changes.filter(({ action, volumes }) => action === "stop" && volumes?.length !== 0);
  if (affected.length === 0) return;
  for (const { id, volumes = [] } of affected) printVolumes(io, id, volumes);
  const limited = volumeRetentionMs ? `kept for ${age(volumeRetentionMs)}, and then destroyed` : "destroyed";
  const fate = keepsVolumes === true ? "kept until they are purged" : limited;
  await confirm(io, `Remove ${affected.map(({ id }) => id).join(", ")}? Persistent volumes are ${fate}.`);
}

export function removalNotes({ changes, volumeRetentionMs = 0, keepsVolumes }: ChangeReport): string[] {
  const affected = changes.filter(({ volumes = [] }) => volumes.length > 0);
  if (keepsVolumes === true) {
    return affected.map(
      ({ id }) => `${id}: its volumes are kept until mesarch data purge ${id}; apply or mesarch service restore ${id} brings it back`,
    );
  }
  if (volumeRetentionMs === 0) return affected.map(({ id }) => `${id}: its volumes are destroyed with it`);
  return affected.map(({ id }) => `${id}: its volumes are kept for ${age(volumeRetentionMs)}; mesarch service restore ${id} brings it back`);
}

async function confirmDestruction(io: Io, id: string, volumes: readonly VolumeView[]): Promise<void> {
  printVolumes(io, id, volumes);
  if (isInteractive(io)) return confirm(io, "Destroy these volumes with all their data?");
  throw new MesarchError("invalid", "not confirmed: these volumes would be destroyed with all their data", { remedy: "To confirm, add --yes." });
}

async function confirmEmptyStart(io: Io, id: string, volumes: readonly VolumeView[]): Promise<void> {
  printVolumes(io, id, volumes);
  if (isInteractive(io)) return confirm(io, "Keep these volumes, and serve clients from empty ones?");
  throw new MesarchError("invalid", "not confirmed: the instance would serve clients from empty volumes", { remedy: "To confirm, add --yes." });
}

function printVolumes({ stderr }: Io, id: string, volumes: readonly VolumeView[]): void {
  for (const { index, containerPath, size, host } of volumes) {
    stderr.write(`${printable(`${id}, instance ${index}: volume ${containerPath} (${sizeText(size)}) on ${host}`)}\n`);
  }
}
