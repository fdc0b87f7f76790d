/** Starts a move or a recovery, and follows it until its instance is ready. */
import { randomUUID } from "node:crypto";
import type { ServiceDetails } from "../../frameworks/services/api/native.ts";
import type { IndexCopiesView, TransferView } from "../../frameworks/services/copy-views.ts";
import { delay } from "../../util/async/abort.ts";
import { errorTable, MesarchError, toMesarchError } from "../../util/base/errors.ts";
import { printable } from "../../util/base/printable.ts";
import type { Client } from "../client.ts";
import { UsageError } from "../config/usage-error.ts";
import { frameworkApi } from "../framework-api.ts";
import { stopSignal } from "../io.ts";
import { age, measuredSize } from "../output/render.ts";
import { call, details, pathOf } from "../services/requests.ts";
import { awaitGuests, holderDetails } from "../services/sharing.ts";
import { failureLine, stageText, waitLine } from "../services/views.ts";
import { parseIndex } from "./volumes.ts";

export interface TransferOptions {
  readonly waitMs: number;
  readonly detach?: boolean | undefined;
}

/** `id` and `index` name the instance that starts with the data. */
export interface Followed {
  readonly id: string;
  readonly index: number;
  readonly transfer: TransferView;
  /** The data is for a new service, so no write is lost. */
  readonly isNewService?: boolean;
  /** This command has not started it. */
  readonly isEarlier?: boolean | undefined;
}

export const POLL_MS = 200;
/** For this long after a recovery, the same command counts as a repetition. */
export const REPEAT_MS = 15 * 60_000;
const PROGRESS_MS = 5_000;
/** The instance is reported as failing when this many of its launches have failed. */
const MAX_FAILURES = 3;

/** For a guest, returns its holder; see `holderDetails`. */
export async function copiesDetails(client: Client, name: string, setsBack: boolean = false): Promise<ServiceDetails> {
  return holderDetails(client, await details(client, name), setsBack);
}

/** The index may be omitted if only one has volumes. */
export function chooseVolumes({ id, copies = [] }: ServiceDetails, given: string | undefined): IndexCopiesView {
  const index = given === undefined ? undefined : parseIndex(given);
  if (index === undefined && copies.length > 1)
    throw new UsageError(`${id} has ${copies.length} instances with volumes; add the index of one, such as ${copies[0]!.index}`);
  const found = copies.find((each) => index === undefined || each.index === index);
  if (found !== undefined) return found;
  const subject = copies.length === 0 ? id : `instance ${index} of ${id}`;
  throw new MesarchError("not_found", `${subject} has no volumes`, { remedy: `See mesarch service status ${id}.` });
}

export function isActive(transfer: TransferView | undefined): boolean {
  return transfer !== undefined && transfer.stage !== "done" && transfer.stage !== "failed";
}

/** The statement that the host is off ends that wait. Releases up to 0.4.0 name no cause. */
export function awaitsLease(transfer: TransferView | undefined): boolean {
  return transfer?.stage === "fencing" || (transfer?.cause === "automatic" && transfer.stage === "copying");
}

/** For a transfer that this command has not started. */
export function originText({ kind, cause, fromHost, startedAt }: TransferView): string {
  return `the ${kind} from ${fromHost} began ${cause === "automatic" ? "automatically" : "before this command,"} at ${new Date(startedAt).toISOString()}`;
}

/** The request has an id, so it is sent again if its response is lost. */
export async function startTransfer(
  client: Client,
  endpoint: "move" | "recover",
  id: string,
  parameters: Readonly<Record<string, string | number | boolean | undefined>>,
): Promise<TransferView> {
  const query = new URLSearchParams({ requestId: randomUUID() });
  for (const [name, value] of Object.entries(parameters)) if (value !== undefined) query.set(name, String(value));
  return (await call(client, { method: "POST", path: `${pathOf(endpoint, id)}?${query}`, isIdempotent: true })) as TransferView;
}

export async function followTransfer(client: Client, followed: Followed, { waitMs, detach }: TransferOptions): Promise<void> {
  if (followed.isEarlier === true) client.note(printable(`${followed.id}: ${originText(followed.transfer)}; this command only follows it`));
  if (detach === true)
    return printResult(
      client,
      followed,
      `${subjectOf(followed)} ${followed.isEarlier === true ? "is in progress" : "has begun"}; mesarch service status ${followed.id} shows its progress`,
    );
  using stop = stopSignal(client.io);
  const { transfer, downtimeMs } = await awaitTransfer(client, followed, { waitMs, pollMs: POLL_MS }, stop.signal);
  const result = { ...followed, transfer };
  await printResult(client, result, outcomeText(result, downtimeMs), downtimeMs);
}

/** An outage of the framework or of the masters does not end the wait. The transfer continues whatever this reports. */
export async function awaitTransfer(
  client: Client,
  followed: Followed,
  { waitMs, pollMs }: { readonly waitMs: number; readonly pollMs: number },
  signal: AbortSignal,
): Promise<{ transfer: TransferView; downtimeMs: number | undefined }> {
  const { id, transfer } = followed;
  const api = frameworkApi(client, "services");
  const watch = new TransferWatch(followed, (line) => client.note(printable(`${id}: ${line}`)));
  for (const deadline = performance.now() + waitMs; performance.now() < deadline; await delay(pollMs, signal)) {
    const sentAt = performance.now();
    const reply = await api.call({ path: pathOf("services", id), signal }).catch((error: unknown) => {
      if (signal.aborted || !errorTable[toMesarchError(error).code].retryable) throw error;
      client.note(toMesarchError(error).message);
    });
    if (reply === undefined || !watch.isDone(reply.body as ServiceDetails, sentAt)) continue;
    const { sharing } = reply.body as ServiceDetails;
    const doneAt = performance.now();
    if (sharing !== undefined) await awaitGuests(client, sharing, deadline - doneAt, signal);
    const guestsMs = sharing === undefined ? 0 : Math.ceil(performance.now() - doneAt);
    const downtimeMs = transfer.kind === "move" && watch.downtimeMs !== undefined ? watch.downtimeMs + guestsMs : undefined;
    return { transfer: watch.transfer, downtimeMs };
  }
  const message = `${subjectOf(followed)} is not complete after ${age(waitMs)}, and continues: ${stageText(watch.transfer)}`;
  throw new MesarchError("timed_out", printable(message), { remedy: `See mesarch service status ${id}.` });
}

function subjectOf({ id, index, transfer }: Followed): string {
  return `the ${transfer.kind} of ${id}, instance ${index}`;
}

export async function printResult(client: Client, { id, index, transfer, isEarlier }: Followed, text: string, downtimeMs?: number): Promise<void> {
  const { output } = client.config;
  if (output === "json" || output === "yaml") await client.document({ kind: "ServiceTransfer", id, index, transfer, downtimeMs, isEarlier });
  else client.io.stdout.write(`${printable(text)}\n`);
}

export function outcomeText(followed: Followed, downtimeMs?: number): string {
  return `${stateText(followed, downtimeMs)}${followed.isEarlier === true ? ` (${originText(followed.transfer)})` : ""}`;
}

function stateText({ id, index, transfer: { kind, toHost, lost }, isNewService }: Followed, downtimeMs?: number): string {
  const place = `instance ${index} of ${id} is on ${toHost}`;
  if (kind === "move") return `${place}; no write was lost${downtimeMs === undefined ? "" : `, and it was down for at most ${age(downtimeMs)}`}`;
  if (lost === undefined) return place;
  const data = `${place}, with the data of ${new Date(lost.from).toISOString()}`;
  return isNewService === true ? data : `${data}; any writes of the following ${age(lost.until - lost.from)} are lost`;
}

class TransferWatch {
  transfer: TransferView;
  /** From the last request that found the old instance ready, to the response that showed the new one ready. */
  downtimeMs: number | undefined;
  readonly #index: number;
  readonly #isNewService: boolean;
  readonly #note: (line: string) => void;
  readonly #failures = new Set<string>();
  #shown: readonly string[] = [];
  #progressAt = performance.now();
  #readyAt: number | undefined;

  constructor({ index, transfer, isNewService = false }: Followed, note: (line: string) => void) {
    this.transfer = transfer;
    this.#index = index;
    this.#isNewService = isNewService;
    this.#note = note;
  }

  /** Prints what is new. Throws if the transfer has failed, or its instance keeps failing. */
  isDone(service: ServiceDetails, sentAt: number): boolean {
    const { id, instances, desired } = service;
    const volumes = service.copies?.find(({ index }) => index === this.#index);
    const latest = volumes?.transfer ?? this.transfer;
    const { kind } = this.transfer;
    const remedy = `See mesarch service status ${id} and mesarch service events ${id}.`;
    if (latest.id !== this.transfer.id) throw new MesarchError("conflict", `the ${kind} of ${id} was followed by a ${latest.kind}`, { remedy });
    this.transfer = latest;
    if (latest.stage === "failed") throw new MesarchError("conflict", printable(`the ${kind} of ${id} failed: ${latest.message}`), { remedy });
    const isReady = instances.some(({ index, isReady }) => index === this.#index && isReady);
    if (latest.stage === "done" && (isReady || this.#index >= desired)) {
      this.downtimeMs = this.#readyAt === undefined ? undefined : Math.ceil(performance.now() - this.#readyAt);
      return true;
    }
    if (isReady && (latest.stage === "copying" || latest.stage === "stopping")) this.#readyAt = sentAt;
    this.#show(service, volumes);
    return false;
  }

  #show({ id, waiting, lastFailure }: ServiceDetails, volumes: IndexCopiesView | undefined): void {
    const { stage, startedAt, toHost } = this.transfer;
    const isStarting = stage === "starting" || stage === "done";
    const failure =
      isStarting && lastFailure?.index === this.#index && lastFailure.at >= startedAt && lastFailure.host === toHost ? lastFailure : undefined;
    const waits = isStarting
      ? waiting.filter(({ code, causes, indexes }) => indexes.includes(this.#index) && (code === "volume" || causes !== undefined))
      : [];
    const lines = [stageText(this.transfer), ...waits.map(waitLine), ...(failure === undefined ? [] : [failureLine(failure)])];
    for (const line of lines) if (!this.#shown.includes(line)) this.#note(line);
    this.#shown = lines;
    const progress = volumes?.copies.find((copy) => copy.progress !== undefined)?.progress;
    if (progress !== undefined && performance.now() - this.#progressAt >= PROGRESS_MS) {
      this.#progressAt = performance.now();
      this.#note(`copied ${measuredSize(progress.bytes)}${progress.totalBytes === undefined ? "" : ` of ${measuredSize(progress.totalBytes)}`}`);
    }
    if (failure === undefined || this.#failures.add(failure.taskId).size < MAX_FAILURES) return;
    const retry = this.#isNewService
      ? `To try another snapshot, first run mesarch service remove ${id}.`
      : `mesarch data copies ${id} lists earlier snapshots.`;
    throw new MesarchError("conflict", printable(`${id} keeps failing on ${toHost}: ${failure.message}`), {
      remedy: failure.remedy ?? `See mesarch service logs ${id} --stderr. ${retry}`,
    });
  }
}
