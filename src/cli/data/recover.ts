/** `mesarch data restore copy`: chooses the snapshot, shows what would be lost, and asks before it acts. */
import type { ServiceDetails } from "../../frameworks/services/api/native.ts";
import type { IndexCopiesView, SnapshotView, TransferView } from "../../frameworks/services/copy-views.ts";
import { resolveId } from "../../frameworks/services/definitions/ids.ts";
import { delay } from "../../util/async/abort.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { printable } from "../../util/base/printable.ts";
import { parseDuration } from "../../util/base/units.ts";
import type { Client } from "../client.ts";
import { UsageError } from "../config/usage-error.ts";
import { confirm, isInteractive } from "../confirm.ts";
import { stopSignal } from "../io.ts";
import { age } from "../output/render.ts";
import { call, details, pathOf } from "../services/requests.ts";
import {
  awaitsLease,
  chooseVolumes,
  copiesDetails,
  followTransfer,
  isActive,
  outcomeText,
  printResult,
  REPEAT_MS,
  startTransfer,
  type TransferOptions,
} from "./transfers.ts";

export interface RecoverFlags {
  readonly from?: string;
  readonly as?: string;
  readonly hostIsOff?: boolean;
  readonly dryRun?: boolean;
  readonly yes?: boolean;
}

type Options = RecoverFlags & TransferOptions;

const POLL_MS = 250;
/** The masters notice within this time that a host has been switched off. */
export const SILENCE_MS = 10_000;

export async function recover(client: Client, name: string, given: string | undefined, options: Options): Promise<void> {
  const service = await copiesDetails(client, name, options.from !== undefined && options.as === undefined && options.dryRun !== true);
  const { id } = service;
  const { index } = chooseVolumes(service, given);
  if (options.as !== undefined) return recoverAs(client, id, index, options.as, options);
  const { host, hostState, isDiskFailed, isRolledBack, transfer, copies } = await awaitSilence(client, service, index, options);
  const isRecovering = transfer?.kind === "recovery" && isActive(transfer);
  // The statement ends the wait for a lease, and a host that was lost during a recovery needs a further one.
  const supersedes = options.hostIsOff === true && (awaitsLease(transfer) || (hostState !== "up" && host === transfer?.toHost));
  if (isRecovering && !supersedes && options.from === undefined && options.dryRun !== true)
    return followTransfer(client, { id, index, transfer, isEarlier: true }, options);
  if (hostState === "up" && isRolledBack !== true && options.from === undefined && copies.length > 0)
    return explainHostIsUp(client, service, { index, host, transfer });

  // The statement is not passed on for a host that is evidently up.
  const hostIsOff = options.hostIsOff === true && hostState !== "up";
  const request = { index, from: (await snapshotFor(client, id, index, options.from))?.id, hostIsOff };
  const preview = await startTransfer(client, "recover", id, { ...request, dryRun: true });
  const plan = planText(id, index, preview);
  if (options.dryRun === true) return printResult(client, { id, index, transfer: preview }, plan);
  client.note(printable(plan));
  if (hostState === "silent" && !hostIsOff) {
    const condition = isDiskFailed ? "has a failed disk" : "is silent";
    throw new MesarchError("conflict", printable(`${host} ${condition}, so the instance may still run there; nothing was changed`), {
      remedy: "Switch that host off, or cut it off from all clients. Then repeat the command with --host-is-off.",
    });
  }
  if (options.yes !== true) await confirmLoss(client, "the instance");
  const started = await startTransfer(client, "recover", id, request);
  await followTransfer(client, { id, index, transfer: started }, options);
}

/** Nothing is lost, so nothing is asked. */
async function recoverAs(client: Client, source: string, index: number, name: string, options: Options): Promise<void> {
  const target = { id: resolveId(name), index: 0, isNewService: true };
  const existing = await details(client, name).catch((error: unknown) => {
    if (!(error instanceof MesarchError) || error.code !== "not_found") throw error;
  });
  const running = target.id === source ? undefined : existing?.copies?.[0]?.transfer;
  if (running?.kind === "recovery" && isActive(running) && options.dryRun !== true)
    return followTransfer(client, { ...target, transfer: running, isEarlier: true }, options);
  const from = (await snapshotFor(client, source, index, options.from))?.id;
  const transfer = await startTransfer(client, "recover", source, { index, from, as: target.id, dryRun: options.dryRun });
  if (options.dryRun !== true) return followTransfer(client, { ...target, transfer }, options);
  const time = transfer.lost === undefined ? "" : ` of ${new Date(transfer.lost.from).toISOString()}`;
  await printResult(client, { ...target, transfer }, `${target.id} would start with the data${time}`);
}

/** The command may come sooner than the masters notice that the host is off. */
async function awaitSilence(client: Client, service: ServiceDetails, index: number, { hostIsOff, from }: Options): Promise<IndexCopiesView> {
  let volumes = chooseVolumes(service, String(index));
  const isRecovering = volumes.transfer?.kind === "recovery" && isActive(volumes.transfer);
  if (hostIsOff !== true || volumes.hostState !== "up" || volumes.isRolledBack === true || (isRecovering && from === undefined)) return volumes;
  client.note(printable(`the cluster is still in contact with ${volumes.host}; waiting up to ${age(SILENCE_MS)} for it to fall silent`));
  using stop = stopSignal(client.io);
  for (const deadline = performance.now() + SILENCE_MS; volumes.hostState === "up" && performance.now() < deadline;) {
    await delay(POLL_MS, stop.signal);
    volumes = chooseVolumes(await details(client, service.id), String(index));
  }
  return volumes;
}

/** A repeated command must not discard the writes since the recovery that it has made. */
async function explainHostIsUp(
  client: Client,
  { id, instances, desired }: ServiceDetails,
  { index, host, transfer }: Pick<IndexCopiesView, "index" | "host" | "transfer">,
): Promise<void> {
  const isFromLoss = transfer?.kind === "recovery" && transfer.cause !== "rewind" && transfer.cause !== "seed";
  const isRecent = isFromLoss && transfer.stage === "done" && Date.now() - transfer.startedAt < REPEAT_MS;
  if (isRecent) {
    const earlier = { id, index, transfer, isEarlier: true };
    const isDown = index < desired && !instances.some((each) => each.index === index && each.isReady);
    if (isDown) client.note(printable(`warning: instance ${index} of ${id} is not ready on ${host}; see mesarch service status ${id}`));
    const lead = transfer.cause === "automatic" ? "nothing was changed" : "already recovered, so nothing was changed";
    return printResult(client, earlier, `${lead}: ${outcomeText(earlier)}`);
  }
  throw new MesarchError("conflict", printable(`instance ${index} of ${id} is on ${host}, which is up; nothing was changed`), {
    remedy: `To change its host without a loss, run mesarch data move ${id} ${index}. To return to earlier data, add --from; mesarch data copies ${id} lists the snapshots.`,
  });
}

export async function snapshotFor(client: Client, id: string, index: number, from: string | undefined): Promise<SnapshotView | undefined> {
  // The next round replaces the newest snapshot, so the framework chooses that one when it acts.
  if (from === undefined || from === "latest") return undefined;
  const all = (await call(client, { path: pathOf("copies", id) })) as IndexCopiesView[];
  const chosen = chooseSnapshot(all.find((each) => each.index === index)?.snapshots ?? [], from, Date.now());
  if (chosen !== undefined) return chosen;
  throw new MesarchError("not_found", printable(`instance ${index} of ${id} has no snapshot for --from ${from}`), {
    remedy: `mesarch data copies ${id} lists its snapshots.`,
  });
}

/** A time selects the newest snapshot that is not later. Replaced and diverged data is chosen only by its id. */
export function chooseSnapshot(snapshots: readonly SnapshotView[], from: string, nowMs: number): SnapshotView | undefined {
  if (isSnapshotIdText(from)) return snapshots.find(({ id }) => id === from);
  const limit = timeOf(from, nowMs);
  return snapshots.findLast(({ kind, takenAt }) => kind === "history" && takenAt <= limit);
}

export function isSnapshotIdText(from: string): boolean {
  return /^\d+-\d{5,}$/.test(from);
}

export function timeOf(text: string, nowMs: number, option: string = "--from"): number {
  const time = /^\d{4}-\d\d-\d\d[T ]\d\d:\d\d/.test(text) ? Date.parse(text) : nowMs - (parseDuration(text.replace(/ ago$/, "")) ?? NaN);
  if (Number.isNaN(time)) throw new UsageError(`${option} must be an id, latest, a time such as 2027-01-31T09:00Z, or an age such as 2h`);
  if (time > nowMs) throw new UsageError(`${option} is in the future: it is now ${new Date(nowMs).toISOString()}`);
  return time;
}

function planText(id: string, index: number, { fromHost, toHost, lost }: TransferView): string {
  const place = `instance ${index} of ${id} would continue on ${toHost}`;
  if (lost === undefined) return place;
  const loss = `It would lack any writes of the following ${age(lost.until - lost.from)}, which are kept on ${fromHost} as long as its disk works.`;
  return `${place} with the data of ${new Date(lost.from).toISOString()} (${age(Date.now() - lost.from)} ago). ${loss}`;
}

export async function confirmLoss({ io }: Client, subject: string): Promise<void> {
  if (isInteractive(io)) return confirm(io, "Continue without these writes?");
  throw new MesarchError("invalid", `not confirmed: ${subject} would continue without these writes`, { remedy: "To confirm, add --yes." });
}
