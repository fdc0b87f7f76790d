/**
 * Counts what each principal stores and runs, so that one cannot take all of cron's capacity.
 *
 * A job is charged for its stored records, but at least for its reservation: its definition, a typical state and a full history of
 * typical entries. Once its owner is at the limit, a job keeps only the history that fits its reservation, and one run at a time.
 */
import { MesarchError, storeLimits } from "../../../sdk/index.ts";
import { reserveFor } from "../../../util/base/reserve.ts";
import { Accounts, recordBytes } from "../../common/accounts.ts";
import { type DefinitionRecord, type HistoryEntry, keys } from "./records.ts";
import type { Settings } from "./settings.ts";
import type { Job } from "./state.ts";

/** Typical sizes of the stored records, without the job's name. */
const STATE_BYTES = 800;
const HISTORY_ENTRY_BYTES = 280;
const WAITING_RUN_BYTES = 100;

interface Charge {
  readonly definition: DefinitionRecord;
  readonly definitionBytes: number;
  /** The part of the reservation that the definition and the state leave for the history. It can be negative. */
  readonly historyRoom: number;
  readonly bytes: number;
}

export class Usage {
  /** The size to which the store may grow. If it is less than usual, each principal's limit shrinks with it. */
  storeBytes: number = storeLimits.storeBytes;
  readonly #settings: Settings;
  readonly #accounts = new Accounts({ jobs: 0, bytes: 0, runs: 0 });
  readonly #charges = new Map<Job, Charge>();

  constructor(settings: Settings) {
    this.#settings = settings;
  }

  /** Adds the job, or corrects its charge. */
  updateJob(job: Job, stateBytes: number = jsonBytes(job.state)): void {
    const { name, definition } = job;
    const before = this.#charges.get(job);
    const definitionBytes = before?.definition === definition ? before.definitionBytes : jsonBytes(definition);
    const reserved = definitionBytes + reservedForRuns(definition);
    const fixed = recordBytes(keys.job(name), definitionBytes) + recordBytes(keys.state(name), stateBytes);
    const bytes = Math.max(reserved, fixed + sum(historySizes(job)));
    this.#charges.set(job, { definition, definitionBytes, historyRoom: reserved - fixed, bytes });
    this.#accounts.add(definition.owner.principal, { jobs: before === undefined ? 1 : 0, bytes: bytes - (before?.bytes ?? 0) });
  }

  removeJob(job: Job): void {
    this.#accounts.add(job.definition.owner.principal, { jobs: -1, bytes: -this.#charges.get(job)!.bytes });
    this.#charges.delete(job);
  }

  addRun(principal: string, sign: 1 | -1): void {
    this.#accounts.add(principal, { runs: sign });
  }

  /** Whether a job that already has a run may get another. There is room for two runs for each allowed job. */
  hasRoomForRun(principal: string): boolean {
    const { maxJobs, maxJobsPerPrincipal } = this.#settings;
    if (this.#accounts.total.runs >= 2 * maxJobs || this.#takesReserve(principal, "runs", 1, 2 * maxJobs)) return false;
    return principal === "" || (this.#accounts.of(principal).runs < 2 * maxJobsPerPrincipal && this.#fitsShare(principal, 0));
  }

  /** Returns how many history entries the job may keep now. The newest is always kept. */
  historyLimitOf(job: Job): number {
    const { owner, spec } = job.definition;
    if (this.#fitsShare(owner.principal, 0)) return spec.historyLimit;
    const sizes = historySizes(job).slice(-spec.historyLimit);
    while (sizes.length > 1 && sum(sizes) > this.#charges.get(job)!.historyRoom) sizes.shift();
    return sizes.length;
  }

  /** Throws "exhausted" if replacing `before` with `after` would exceed a limit. */
  checkDefinition(before: DefinitionRecord | undefined, after: DefinitionRecord): void {
    const { maxJobs, maxBytes, maxJobsPerPrincipal } = this.#settings;
    const { principal } = after.owner;
    if (before === undefined && this.#accounts.total.jobs >= maxJobs) throw exhausted(`cron may have at most ${maxJobs} jobs`);
    if (before === undefined && principal !== "" && this.#accounts.of(principal).jobs >= maxJobsPerPrincipal) {
      throw exhausted(`principal '${principal}' may have at most ${maxJobsPerPrincipal} jobs`);
    }
    const growth = jsonBytes(after) + reservedForRuns(after) - (before === undefined ? 0 : jsonBytes(before) + reservedForRuns(before));
    if (growth > 0 && this.#accounts.total.bytes + growth > maxBytes) throw tooManyBytes("cron", maxBytes);
    this.#checkShare(principal, growth);
    // An existing job can always be changed within the limits above.
    if (before !== undefined) return;
    if (this.#takesReserve(principal, "jobs", 1, maxJobs) || this.#takesReserve(principal, "bytes", growth, maxBytes)) {
      throw exhausted("cron is nearly full, and keeps the rest for principals with fewer jobs");
    }
  }

  /** Throws "exhausted" if the arguments and the idempotency key of a run fit neither the job's reservation nor its owner's limit. */
  checkRequest(job: Job, request: object): void {
    const room = this.#charges.get(job)!.historyRoom - (historySizes(job).at(-1) ?? 0);
    this.#checkShare(job.definition.owner.principal, WAITING_RUN_BYTES + jsonBytes(request) - Math.max(0, room));
  }

  #takesReserve(principal: string, kind: "jobs" | "bytes" | "runs", growth: number, capacity: number): boolean {
    const free = capacity - this.#accounts.total[kind] - growth;
    return principal !== "" && growth > 0 && free < reserveFor(this.#accounts.of(principal)[kind] + growth, capacity);
  }

  #checkShare(principal: string, growth: number): void {
    if (growth > 0 && !this.#fitsShare(principal, growth)) throw tooManyBytes(`principal '${principal}'`, this.#shareBytes);
  }

  #fitsShare(principal: string, growth: number): boolean {
    return principal === "" || this.#accounts.of(principal).bytes + growth <= this.#shareBytes;
  }

  get #shareBytes(): number {
    const { maxJobs, maxBytes, maxJobsPerPrincipal } = this.#settings;
    return ((2 * maxBytes * maxJobsPerPrincipal) / maxJobs) * (this.storeBytes / storeLimits.storeBytes);
  }
}

/** Oldest first. The history is never loaded, so entries that 0.2.0 wrote are assumed to be as large as the latest one. */
export function historySizes(job: Job): readonly number[] {
  const { history, historySizes: known, last } = job.state;
  const [start, end] = history;
  if (last === undefined || start === end) return [];
  return known?.end === end ? known.bytes.slice(start - end) : new Array<number>(end - start).fill(entryBytes(job, last));
}

export function entryBytes({ name }: Job, entry: HistoryEntry): number {
  return recordBytes(keys.history(name, 0), jsonBytes(entry));
}

/** Each record has the job's name in its key, and once more in its value. */
function reservedForRuns({ spec: { name, historyLimit } }: DefinitionRecord): number {
  const perRecord = storeLimits.entryOverheadBytes + 2 * name.length;
  return STATE_BYTES + historyLimit * HISTORY_ENTRY_BYTES + (historyLimit + 2) * perRecord;
}

function jsonBytes(value: object): number {
  return Buffer.byteLength(JSON.stringify(value));
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}

function tooManyBytes(holder: string, limit: number): MesarchError {
  return exhausted(`${holder} may store at most ${Math.floor(limit / 1024)} KiB of jobs and history`);
}

function exhausted(message: string): MesarchError {
  return new MesarchError("exhausted", message, { remedy: "Remove jobs, or lower their historyLimit." });
}
