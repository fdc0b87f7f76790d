/** The commands for the standby copies of volumes: `data copies`, `data move` and `data restore copy`. */
import type { Command } from "commander";
import type { CopyImageView, IndexCopiesView } from "../../frameworks/services/copy-views.ts";
import { printable } from "../../util/base/printable.ts";
import { type Client, clientCommand, withClient } from "../client.ts";
import { duration } from "../config/declare.ts";
import { UsageError } from "../config/usage-error.ts";
import type { Io } from "../io.ts";
import { age, type Kind } from "../output/render.ts";
import { recoverAll, type ScopeFlags } from "./recover-all.ts";
import { recover, type RecoverFlags } from "./recover.ts";
import { call, pathOf } from "../services/requests.ts";
import { chooseVolumes, copiesDetails, followTransfer, isActive, startTransfer, type TransferOptions } from "./transfers.ts";
import { protectionWarnings } from "../services/views.ts";

interface Row {
  readonly index: number;
  /** `live`: the instance's files. `copy`: the standby copy, with the time of its newest snapshot. The others are snapshots. */
  readonly type: "live" | "copy" | "snapshot" | "replaced" | "diverged";
  readonly host: string | undefined;
  readonly state?: string;
  readonly takenAt?: number | undefined;
  readonly id?: string;
  /** For a copy: whether its host has the service's images. */
  readonly image?: CopyImageView["state"] | undefined;
}

const rows: Kind<Row> = {
  name: "VolumeCopy",
  columns: [
    { header: "INSTANCE", value: ({ index }) => index, align: "right" },
    { header: "TYPE", value: ({ type }) => type },
    { header: "HOST", value: ({ host }) => host },
    { header: "STATE", value: ({ state }) => state },
    { header: "AGE", value: ({ takenAt }) => (takenAt === undefined ? undefined : age(Date.now() - takenAt)) },
    { header: "TAKEN", value: ({ takenAt }) => (takenAt === undefined ? undefined : new Date(takenAt).toISOString()) },
    { header: "ID", value: ({ id }) => id },
    { header: "IMAGE", value: ({ image }) => image },
  ],
};

const waitOptions = { wait: duration({ doc: "Maximum time to wait for the instance; the transfer continues afterwards", default: "1h", min: 1 }) };
const DETACH_HELP = "return when the request is stored";
const repeated = (text: string, earlier: string[] | undefined): string[] => [...(earlier ?? []), text];

export function defineCopies(command: Command, io: Io): void {
  command.arguments("<id>").description("list the copies and snapshots of a service's volumes, with their hosts and ages");
  clientCommand(command).action((id: string) => withClient(command, io, (client) => listCopies(client, id)));
}

export function defineMove(command: Command, io: Io): void {
  command.arguments("<id> [index]").description("move an instance and its volumes to another host, without losing a write");
  clientCommand(command, undefined, waitOptions)
    .option("--to <host>", "a host name or an agent id; default: the host of the copy")
    .option("-d, --detach", DETACH_HELP)
    .action((id: string, index: string | undefined, { to, detach }: { to?: string; detach?: boolean }) =>
      withClient(command, io, (client, { wait: waitMs }) => move(client, id, index, to, { waitMs, detach }), waitOptions),
    );
}

export function defineRestoreCopy(command: Command, io: Io): void {
  command.arguments("[id] [index]").description("recover an instance, or all of a host or a project, from a copy or an earlier snapshot");
  clientCommand(command, undefined, waitOptions)
    .option("--host <host>", "in place of an id: every instance with volumes on this lost host; may be repeated", repeated)
    .option("--project <name>", "in place of an id: the services of this project or group")
    .option("--from <snapshot>", "a snapshot's id, latest, a time such as 2027-01-31T09:00Z, or an age such as 2h")
    .option("--as <new-id>", "start a new service with the data, and leave the instance alone")
    .option("--host-is-off", "state that the instance's silent host is off or cut off from all clients")
    .option("--dry-run", "show what would be lost, and change nothing")
    .option("-y, --yes", "confirm; required without a terminal")
    .option("-d, --detach", DETACH_HELP)
    .action((id: string | undefined, index: string | undefined, flags: RecoverFlags & ScopeFlags) => {
      if ((id === undefined) === ((flags.host ?? flags.project) === undefined))
        throw new UsageError("give either the id of a service, or --host or --project");
      const run = (client: Client, waitMs: number): Promise<void> =>
        id === undefined ? recoverAll(client, { ...flags, waitMs }) : recover(client, id, index, { ...flags, waitMs });
      return withClient(command, io, (client, { wait }) => run(client, wait), waitOptions);
    });
}

async function listCopies(client: Client, name: string): Promise<void> {
  const service = await copiesDetails(client, name);
  const indexes = (await call(client, { path: pathOf("copies", service.id) })) as IndexCopiesView[];
  await client.list(rows, indexes.flatMap(rowsOf));
  if (indexes.length === 0) client.note(`${service.id} has no volumes`);
  else if (service.app.durability === undefined)
    client.note("To get a copy, add durability: { copies: 1 } to its definition. See docs/data/copies.md.");
  if (service.volumeBackups !== undefined) client.note(`To list its backups, run mesarch data backups ${service.id}.`);
  for (const line of protectionWarnings(service)) client.note(printable(line));
  const reasons = indexes.flatMap(({ copies }) => copies.flatMap(({ image }) => image?.message ?? []));
  for (const reason of new Set(reasons)) client.note(printable(reason));
}

function rowsOf({ index, host, hostState, isDiskFailed, isRolledBack, copies, snapshots = [] }: IndexCopiesView): Row[] {
  const inContact = isRolledBack ? "rolled back" : "up";
  return [
    { index, type: "live", host, state: hostState === "up" ? inContact : isDiskFailed ? "disk failed" : `host ${hostState}` },
    ...copies.map(({ host, state, takenAt, image }): Row => ({ index, type: "copy", host, state, takenAt, image: image?.state })),
    ...snapshots.toReversed().map(({ kind, ...snapshot }): Row => ({ index, type: kind === "history" ? "snapshot" : kind, ...snapshot })),
  ];
}

/** A repeated command follows the move that is in progress, and one whose instance has arrived changes nothing. */
async function move(client: Client, name: string, given: string | undefined, to: string | undefined, options: TransferOptions): Promise<void> {
  const service = await copiesDetails(client, name);
  const { index, host, transfer } = chooseVolumes(service, given);
  const { id } = service;
  if (transfer?.kind === "move" && isActive(transfer) && (to === undefined || to === transfer.toHost)) {
    return followTransfer(client, { id, index, transfer, isEarlier: true }, options);
  }
  const isThere = to === host || service.instances.some((instance) => instance.index === index && instance.agentId === to);
  if (to !== undefined && isThere && !isActive(transfer))
    return client.done("move", id, printable(`instance ${index} of ${id} is on ${host} already`));
  await followTransfer(client, { id, index, transfer: await startTransfer(client, "move", id, { index, to }) }, options);
}
