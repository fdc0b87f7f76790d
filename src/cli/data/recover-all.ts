/** `mesarch data restore copy --host` and `--project`: shows the moment of each instance, asks once, and follows all recoveries together. */
import { resolveId, ROOT } from "../../frameworks/services/definitions/ids.ts";
import type { ServiceView } from "../../frameworks/services/views.ts";
import { delay } from "../../util/async/abort.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { printable } from "../../util/base/printable.ts";
import type { Client } from "../client.ts";
import { UsageError } from "../config/usage-error.ts";
import { stopSignal } from "../io.ts";
import { age, type Column, counted, table } from "../output/render.ts";
import { confirmLoss, isSnapshotIdText, type RecoverFlags, SILENCE_MS, snapshotFor, timeOf } from "./recover.ts";
import { type Candidate, momentWarnings, planRecoveries, type Recovery, type RecoveryScope } from "./recovery-plan.ts";
import { API, call } from "../services/requests.ts";
import { awaitTransfer, originText, POLL_MS, startTransfer, type TransferOptions } from "./transfers.ts";

export interface ScopeFlags {
  readonly host?: readonly string[];
  readonly project?: string;
}

type Options = ScopeFlags & RecoverFlags & TransferOptions;

/** `snapshot` is the id that `--from` has selected. */
type Planned = Candidate & { readonly snapshot?: string | undefined };

/** The requests that are in progress at a time. More recoveries than this are polled less often. */
const CONCURRENCY = 4;
const LIST_POLL_MS = 500;
/** The time of a snapshot changes by less than this when the framework corrects it for a host's clock. */
const SAME_SNAPSHOT_MS = 2_000;

const COLUMNS: readonly Column<Recovery>[] = [
  { header: "SERVICE", value: ({ id }) => id },
  { header: "INSTANCE", value: ({ index }) => index, align: "right" },
  { header: "FROM", value: ({ host }) => host },
  { header: "TO", value: ({ transfer }) => transfer?.toHost },
  {
    header: "DATA OF",
    value: ({ state, moment }) => (moment !== undefined ? new Date(moment).toISOString() : state === "unaffected" ? "now" : undefined),
  },
  { header: "LOSES", value: ({ transfer }) => transfer?.lost && age(transfer.lost.until - transfer.lost.from) },
  { header: "STATE", value: ({ state }) => state },
];

export async function recoverAll(client: Client, options: Options): Promise<void> {
  const scope = scopeOf(options);
  // All services get the same time, although an age is relative.
  const from = options.from === undefined || options.from === "latest" ? undefined : new Date(timeOf(options.from, Date.now())).toISOString();
  const candidates = await findCandidates(client, scope);
  const plan = await mapLimited(candidates, (candidate) => preview(client, candidate, scope, from));
  if (options.dryRun === true) return print(client, plan, scope, imageWarnings(plan));
  if (plan.some(({ state }) => state === "planned")) {
    client.io.stderr.write(table(COLUMNS, plan));
    noteProblems(client, plan, [...momentWarnings(plan, scope), ...imageWarnings(plan)]);
    requireStatement(plan, scope);
    if (options.yes !== true) await confirmLoss(client, "the instances");
  }
  const started = await mapLimited(plan, (planned) => (planned.state === "planned" ? start(client, planned, scope) : planned));
  const results = options.detach === true ? started : await followAll(client, started, options.waitMs);
  await print(client, results, scope);
  throwIfIncomplete(results, from);
}

function scopeOf({ host: hosts = [], project, from, as, hostIsOff = false }: Options): RecoveryScope {
  const group = project === undefined ? undefined : resolveId(project);
  if (group === ROOT || hosts.includes("")) throw new UsageError("--host and --project need a name (was a variable not set?)");
  if (as !== undefined) throw new UsageError("--as needs the id of one service");
  if (from !== undefined && isSnapshotIdText(from)) throw new UsageError("a snapshot belongs to one service; give --from a time or an age");
  return { hosts, project: group, hostIsOff, goesBack: from !== undefined };
}

/** The command may come sooner than the masters notice that a host is off. */
async function findCandidates(client: Client, scope: RecoveryScope): Promise<Candidate[]> {
  const { hosts, project, hostIsOff } = scope;
  const path = `${API}/services${project === undefined ? "" : `?${new URLSearchParams({ group: project })}`}`;
  using stop = stopSignal(client.io);
  for (let deadline: number | undefined; ; await delay(LIST_POLL_MS, stop.signal)) {
    const services = (await call(client, { path, signal: stop.signal })) as ServiceView[];
    const candidates = planRecoveries(services, scope, Date.now());
    const inUse = new Set(services.flatMap(({ copies = [] }) => copies.map(({ host }) => host)));
    const lost = new Set(candidates.flatMap(({ host, state, volumes }) => (volumes.hostState !== "up" || state.startsWith("recover") ? [host] : [])));
    const isAwaited = hosts.length === 0 ? inUse.size > 0 && lost.size === 0 : hosts.some((host) => inUse.has(host) && !lost.has(host));
    if (!hostIsOff || !isAwaited || performance.now() >= (deadline ?? Infinity)) {
      if (candidates.length === 0) throw nothingToRecover(scope, inUse);
      const idle = hosts.filter((host) => !candidates.some((each) => each.host === host && each.state !== "unaffected"));
      for (const host of idle)
        client.note(printable(`warning: ${host} ${inUse.has(host) ? "is up" : "has no volumes"}, so nothing is recovered from it`));
      return candidates;
    }
    if (deadline === undefined) client.note(`the cluster is still in contact with the host; waiting up to ${age(SILENCE_MS)} for it to fall silent`);
    deadline ??= performance.now() + SILENCE_MS;
  }
}

function nothingToRecover({ hosts, project }: RecoveryScope, inUse: ReadonlySet<string>): MesarchError {
  const up = hosts.length === 0 ? [...inUse] : hosts.filter((host) => inUse.has(host));
  if (up.length > 0) {
    const remedy =
      hosts.length === 0 ? "To return to earlier data, add --from." : `To empty a host without a loss, run mesarch agent drain ${up[0]} --safe`;
    const subject = hosts.length === 0 ? `every host with volumes of ${project} is` : `${up.join(", ")} ${up.length === 1 ? "is" : "are"}`;
    return new MesarchError("conflict", printable(`${subject} up; nothing was changed`), { remedy: printable(remedy) });
  }
  const place = hosts.length === 0 ? "" : ` on ${hosts.join(", ")}`;
  return new MesarchError("not_found", printable(`no service ${project === undefined ? "that you may view" : `of ${project}`} has volumes${place}`), {
    remedy: "Services without volumes need no recovery. See mesarch service list and mesarch agent list.",
  });
}

/** Asks the framework what it would do. `from` is a time. */
async function preview(client: Client, candidate: Candidate, scope: RecoveryScope, from: string | undefined): Promise<Planned> {
  const { id, index, state, moment = NaN, volumes } = candidate;
  if (state !== "planned" && !(state === "recovered" && from !== undefined)) return candidate;
  try {
    // A repeated command must not discard the writes since the recovery that it has made, even if a round has deleted that snapshot.
    const isEarlyEnough = state === "recovered" && moment < Date.parse(from!) + SAME_SNAPSHOT_MS;
    const snapshot = await snapshotFor(client, id, index, from).catch((error: unknown) => {
      if (!isEarlyEnough) throw error;
    });
    if (isEarlyEnough && (snapshot?.takenAt ?? 0) < moment + SAME_SNAPSHOT_MS) return candidate;
    const planned = { ...candidate, host: volumes.host, snapshot: snapshot?.id, isEarlier: undefined };
    const transfer = await startTransfer(client, "recover", id, { ...requestOf(planned, scope), dryRun: true });
    return { ...planned, state: "planned", moment: transfer.lost?.from, transfer };
  } catch (error) {
    return { ...candidate, state: "unrecoverable", moment: undefined, transfer: undefined, problem: problemOf(error) };
  }
}

/** The statement is not passed on for a host that is evidently up. */
function requestOf({ index, snapshot, volumes }: Planned, { hostIsOff }: RecoveryScope): Parameters<typeof startTransfer>[3] {
  return { index, from: snapshot, hostIsOff: hostIsOff && volumes.hostState !== "up" };
}

/** A statement about one host must not cover another that has fallen silent meanwhile. */
function requireStatement(plan: readonly Planned[], { hosts, hostIsOff }: RecoveryScope): void {
  const silent = [...new Set(plan.flatMap(({ state, volumes }) => (state === "planned" && volumes.hostState === "silent" ? [volumes.host] : [])))];
  const mustName = hosts.length === 0 && silent.length > 1;
  if (silent.length === 0 || (hostIsOff && !mustName)) return;
  const [is, them] = silent.length === 1 ? ["is", "that host"] : ["are", "those hosts"];
  const flags = [...(mustName ? silent.map((host) => `--host ${host}`) : []), "--host-is-off"].join(" ");
  throw new MesarchError("conflict", printable(`${silent.join(", ")} ${is} silent, so the instances may still run there; nothing was changed`), {
    remedy: printable(`Switch ${them} off, or cut ${them} off from all clients. Then repeat the command with ${flags}.`),
  });
}

async function start(client: Client, planned: Planned, scope: RecoveryScope): Promise<Planned> {
  try {
    const transfer = await startTransfer(client, "recover", planned.id, requestOf(planned, scope));
    return { ...planned, state: "recovering", moment: transfer.lost?.from, transfer };
  } catch (error) {
    return { ...planned, state: "failed", moment: undefined, transfer: undefined, problem: problemOf(error) };
  }
}

async function followAll(client: Client, recoveries: readonly Planned[], waitMs: number): Promise<Planned[]> {
  const pollMs = POLL_MS * Math.ceil(recoveries.filter(({ state }) => state === "recovering").length / CONCURRENCY);
  using stop = stopSignal(client.io);
  const follow = async (recovery: Planned): Promise<Planned> => {
    if (recovery.state !== "recovering") return recovery;
    try {
      const { transfer } = await awaitTransfer(client, { ...recovery, transfer: recovery.transfer! }, { waitMs, pollMs }, stop.signal);
      return { ...recovery, state: "recovered", moment: transfer.lost?.from, transfer };
    } catch (error) {
      stop.signal.throwIfAborted();
      const problem = problemOf(error);
      return { ...recovery, state: problem.code === "timed_out" ? "recovering" : "failed", problem };
    }
  };
  return await Promise.all(recoveries.map(follow));
}

function imageWarnings(plan: readonly Planned[]): string[] {
  return plan.flatMap(({ id, state, volumes, transfer }) => {
    const image = state === "planned" ? volumes.copies.find(({ host }) => host === transfer?.toHost)?.image : undefined;
    return image?.state === "failed" ? [`${id} may not start, because ${image.message}`] : [];
  });
}

async function print(client: Client, recoveries: readonly Recovery[], scope: RecoveryScope, more: readonly string[] = []): Promise<void> {
  const warnings = [...momentWarnings(recoveries, scope), ...more];
  const items = recoveries.map(({ id, index, host, state, moment, transfer, isEarlier, problem }) => ({
    id,
    index,
    host,
    state,
    moment,
    transfer,
    isEarlier,
    problem,
  }));
  const { output } = client.config;
  if (output === "json" || output === "yaml") return client.document({ kind: "ServiceRecoveryList", items, warnings });
  client.io.stdout.write(table(COLUMNS, items));
  noteProblems(client, items, warnings);
}

function noteProblems({ note }: Client, recoveries: readonly Recovery[], warnings: readonly string[]): void {
  for (const { id, index, transfer, isEarlier, problem } of recoveries) {
    if (isEarlier === true && transfer !== undefined)
      note(printable(`${id}, instance ${index}: nothing was started, because ${originText(transfer)}`));
    if (problem !== undefined) note(printable(`${id}, instance ${index}: ${problem.message}${problem.remedy ? `. ${problem.remedy}` : ""}`));
  }
  for (const warning of warnings) note(printable(`warning: ${warning}`));
}

function throwIfIncomplete(recoveries: readonly Planned[], from: string | undefined): void {
  const problems = recoveries.flatMap(({ problem }) => problem ?? []);
  if (problems.length === 0) return;
  const total = recoveries.filter(({ state }) => state !== "unaffected").length;
  const code = (["timed_out", "refused"] as const).find((each) => problems.every((problem) => problem.code === each)) ?? "conflict";
  throw new MesarchError(code, `${problems.length} of ${counted(total, "instance")} ${problems.length === 1 ? "is" : "are"} not recovered`, {
    remedy: `Follow the advice for each. ${repeatAdvice(recoveries, from)}`,
  });
}

/** A later run of a command with `--from` would take the recovered instances back again. */
function repeatAdvice(recoveries: readonly Planned[], from: string | undefined): string {
  if (from === undefined) return "It is safe to repeat the command.";
  const { id, index, volumes } = recoveries.find(({ problem }) => problem !== undefined)!;
  const statement = volumes.hostState === "silent" ? " --host-is-off" : "";
  return `Then continue with each instance alone, as in mesarch data restore copy ${id} ${index} --from ${from}${statement}`;
}

/** Rethrows anything but the refusal or the failure of one request. */
function problemOf(error: unknown): NonNullable<Recovery["problem"]> {
  if (!(error instanceof MesarchError)) throw error;
  return { code: error.code, message: error.message, remedy: error.remedy };
}

async function mapLimited<T, R>(items: readonly T[], map: (item: T) => R | Promise<R>): Promise<R[]> {
  const [left, results] = [items.entries(), [] as R[]];
  const work = async (): Promise<void> => {
    for (const [position, item] of left) results[position] = await map(item);
  };
  await Promise.all(Array.from({ length: CONCURRENCY }, work));
  return results;
}
