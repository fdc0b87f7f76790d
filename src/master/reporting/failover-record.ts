/** A failover explains itself (D15): its phases as a record for the registry and, once complete, as one trace. */
import type { Clock } from "../../util/async/clock.ts";
import { type Epoch, epochText, NO_EPOCH } from "../../util/base/epoch.ts";
import type { Milestone } from "../../core/master/step/output.ts";
import type { Tables } from "../../core/registry/tables.ts";
import { type FailoverRecord as FailoverTimes, recordFailover } from "../../telemetry/traces/failover.ts";
import type { Telemetry } from "../../telemetry/telemetry.ts";
import { parseTraceparent, traceparentOf } from "../../telemetry/traces/traceparent.ts";
import type { FailoverPhases, LeaderRecord } from "../../wire/gen/mesarch/v1/registry.ts";
import { DRILL_LABEL } from "../../core/model/labels.ts";
import type { Victory } from "../election/campaign.ts";

/** Traces of carried tasks a failover's trace links to, and how many tasks are looked at for them. */
const LINKS = 32;
const LOOKED_AT = 10_000;
/** A client chooses the id, and each stall repeats it. */
const DRILL_ID_CHARACTERS = 64;
/** When the trace of a failover is written at the latest. */
export const TOLD_AFTER_MS = 10_000;

export interface FailoverRecordOptions {
  readonly clock: Clock;
  readonly telemetry: Telemetry;
  readonly victory: Victory;
  readonly epoch: Epoch;
  readonly master: string;
  readonly tables: Tables;
  /** Whether the previous leader's announcement of a handover has arrived by now. */
  readonly wasHandedOver?: () => boolean;
}

export class FailoverRecord {
  readonly #options: FailoverRecordOptions;
  #record: LeaderRecord;
  #described = false;
  #closed = false;

  constructor(options: FailoverRecordOptions) {
    const { clock, victory, epoch, master, tables } = options;
    this.#options = options;
    const now = clock.now();
    const wall = clock.wall();
    const last = tables.newestLeader;
    const { earliestAt, latestAt } = victory.gapStart;
    this.#record = {
      epoch: { ...epoch },
      master,
      cause: victory.cause,
      previousMaster: victory.previous?.record.master ?? last?.master ?? "",
      previousEpoch: last?.epoch,
      electedAtMs: Math.round(wall - (now - victory.electedAt)),
      phases: {
        detectedMs: Math.max(0, victory.detectedAt - earliestAt),
        // One transaction deposes and elects.
        deposedMs: victory.electedAt - earliestAt,
        electedMs: victory.electedAt - earliestAt,
        loadedMs: now - earliestAt,
        agentsConfirmedMs: undefined,
        firstLaunchMs: undefined,
      },
      uncertainMs: latestAt - earliestAt,
      tasksCarried: tables.taskCount,
      agentsKnown: tables.agents.size,
      traceparent: "",
      number: last === undefined ? 0 : last.number + 1,
      // Of the last leader's last batch: what was launched later is not carried over.
      clusterClock: tables.head?.clusterClock ?? 0,
    };
    this.#correctCause();
  }

  get record(): LeaderRecord {
    return this.#record;
  }

  /** A later phase is reached; each counts once. True if the record changed. */
  reached(milestone: Milestone): boolean {
    const phases = this.#record.phases!;
    const at = this.#options.clock.now() - this.#options.victory.gapStart.earliestAt;
    if (milestone === "agentsConfirmed" && phases.agentsConfirmedMs === undefined) this.#set({ ...phases, agentsConfirmedMs: at });
    else if (milestone === "firstLaunch" && phases.firstLaunchMs === undefined) this.#set({ ...phases, firstLaunchMs: at });
    else return false;
    return true;
  }

  /**
   * For the registry, with all that another master needs to tell this failover. Looks, once, at what was taken over: that is
   * off the takeover path (5.1).
   */
  described(): LeaderRecord {
    if (!this.#closed) this.#correctCause();
    if (this.#described) return this.#record;
    this.#described = true;
    const { telemetry, tables } = this.#options;
    const traceparents = carriedTraces(tables, this.#record.clusterClock!);
    this.#record = {
      ...this.#record,
      traceparent: telemetry.keepsFailovers ? traceparentIn(tables, this.#record) : "",
      ...(traceparents.length > 0 && { carriedTraces: { traceparents } }),
      drill: drillIn(tables),
    };
    return this.#record;
  }

  /** No later phase is waited for: writes the trace, since only ended spans are exported. */
  close(): void {
    if (this.#closed) return;
    this.#correctCause();
    this.#closed = true;
    const { telemetry, tables } = this.#options;
    const record = this.described();
    const { cause, phases, traceparent } = record;
    recordFailover(telemetry, timesOf(tables, record));
    telemetry.log.info("failover over", { cause, ms: wholeMs(phases!), traceparent: traceparent || undefined });
  }

  /** The announcement of a handover can arrive after the deletion of the key, which alone looks like an expired lease. */
  #correctCause(): void {
    if (this.#record.cause === "expiry" && this.#options.wasHandedOver?.() === true) this.#record = { ...this.#record, cause: "handover" };
  }

  #set(phases: FailoverPhases): void {
    this.#record = { ...this.#record, phases };
  }
}

/** How a leadership began, from its row: whoever tells it tells the same (5.7). */
export function timesOf(tables: Tables, record: LeaderRecord): FailoverTimes {
  const { cause, master, previousMaster, tasksCarried, drill, phases, electedAtMs, carriedTraces: carried } = record;
  const epoch = epochText(record.epoch ?? NO_EPOCH);
  const startedAt = electedAtMs - (phases?.electedMs ?? 0);
  // What came later is in the row, but no part of what its own leader told.
  const latest = (phases?.loadedMs ?? 0) + TOLD_AFTER_MS;
  const at = (ms: number | undefined): { readonly at?: number } => (ms === undefined || ms < 0 || ms > latest ? {} : { at: startedAt + ms });
  const ends = {
    detected: at(phases?.detectedMs),
    deposed: at(phases?.deposedMs),
    elected: at(phases?.electedMs),
    loaded: at(phases?.loadedMs),
    agents_confirmed: at(phases?.agentsConfirmedMs),
    first_launch: at(phases?.firstLaunchMs),
  };
  return {
    id: epoch,
    cause,
    epoch,
    master,
    previousMaster: previousMaster || undefined,
    startedAt,
    uncertainMs: record.uncertainMs,
    phases: Object.fromEntries(Object.entries(ends).flatMap(([phase, end]) => (end.at === undefined ? [] : [[phase, end.at]]))),
    traceparent: traceparentIn(tables, record),
    carried: carried?.traceparents,
    tasksCarried,
    drill,
  };
}

function traceparentIn({ meta }: Tables, { epoch }: LeaderRecord): string {
  return traceparentOfLeadership(epochText(epoch ?? NO_EPOCH), meta?.clusterId);
}

/** Of the trace of how it began. */
export function traceparentOfLeadership(epoch: string, clusterId: string | undefined): string {
  return traceparentOf(`leadership ${epoch} of ${clusterId}`);
}

/** As people read durations. */
export function wholeMs(phases: object): object {
  return Object.fromEntries(Object.entries(phases).flatMap(([phase, ms]) => (typeof ms === "number" ? [[phase, Math.round(ms)]] : [])));
}

/** One of each trace that is kept. The oldest come first, and those of the present leader last. */
function carriedTraces(tables: Tables, clockBefore: number): string[] {
  const traces = new Map<string, string>();
  let looked = 0;
  for (const { traceparent, launchedAt } of tables.tasks.summaries()) {
    looked += 1;
    const context = launchedAt <= clockBefore ? parseTraceparent(traceparent) : undefined;
    if (context?.sampled === true && !traces.has(context.traceId)) traces.set(context.traceId, traceparent);
    if (traces.size >= LINKS || looked >= LOOKED_AT) break;
  }
  return [...traces.values()];
}

/** A drill's canaries are those of a framework that names it. */
export function drillIn({ frameworks }: Tables): string | undefined {
  let looked = 0;
  for (const id of frameworks.present) {
    const label = frameworks.get(id)?.info?.labels?.labels.find(({ key }) => key === DRILL_LABEL);
    looked += 1;
    if (label !== undefined || looked >= LOOKED_AT) return label?.value?.slice(0, DRILL_ID_CHARACTERS);
  }
  return undefined;
}
