/** I88: the gaps in the history of leaders agree with what a client experienced. */
import type { EventOf, HistoryEvent, LeadershipRow } from "../history/event.ts";
import { PROBE_TIMEOUT_MS } from "../history/service-probe.ts";
import type { Evidence } from "./evidence.ts";
import { Tally, type Verdict } from "./verdict.ts";

type Probe = EventOf<"serviceProbe">;

interface Gap {
  readonly epoch: string;
  /** The bounds of its beginning. */
  readonly earliest: number;
  readonly latest: number;
  readonly end: number;
  readonly event: HistoryEvent;
}

/** A leader counts as stalled if it answers more slowly (3.6). */
const QUICK_MS = 500;
/** How far the edge of a gap may be off: a leader needs 500 ms to notice a stall, and the run's clock learns of a new leader late. */
const EDGE_MS = 750;
/** A client may fail for this long outside all gaps, because it also needs time to reconnect. */
const UNRECORDED_MAX_MS = 1_000;

/** Tested: the recorded gaps, and the client's outages. */
export function gaps(evidence: Evidence): readonly Verdict[] {
  const tally = new Tally("I88");
  const probes = evidence.of("serviceProbe").toSorted((a, b) => a.value.startedAt - b.value.startedAt);
  if (probes.length === 0) return [tally.verdict()];
  const recorded = recordedGaps(evidence);

  for (const { epoch, latest, end, event } of recorded) {
    tally.tested();
    const served = probes.find((probe) => isQuick(probe) && probe.value.startedAt > latest + EDGE_MS && probe.t < end - EDGE_MS);
    if (served === undefined) continue;
    if (dependsOnSetClock(evidence, end)) tally.exempted(SET_CLOCK);
    else tally.violated(`epoch ${epoch} records a gap of at least ${Math.round(end - latest)} ms, in which a client was served`, event, served);
  }

  const isRecorded = ({ value }: Probe): boolean =>
    recorded.some(({ earliest, end }) => value.startedAt >= earliest - EDGE_MS && value.startedAt <= end + EDGE_MS);
  for (const { failed, endedBy } of outages(probes)) {
    tally.tested();
    const missing = longestRun(failed, (probe) => !isRecorded(probe));
    const missingMs = missing.length === 0 ? 0 : missing.at(-1)!.value.startedAt - missing[0]!.value.startedAt;
    if (missingMs <= UNRECORDED_MAX_MS) continue;
    if (dependsOnSetClock(evidence, endedBy.t)) tally.exempted(SET_CLOCK);
    else if (missing.every((probe) => hadBadLink(evidence, probe)))
      tally.exempted("I88: the client's own link to the leader was slow or lost packets");
    else tally.violated(`a client was not served for ${Math.round(missingMs)} ms that no recorded gap includes`, missing[0], missing.at(-1));
  }
  return [tally.verdict()];
}

const SET_CLOCK = "I88: a master's wall clock was set, and the new leader did not see the old one's end";

/** Whether the leader at that time was itself hit by a fault since the previous one last wrote, and some master's clock was set before. */
function dependsOnSetClock(evidence: Evidence, at: number): boolean {
  const leads = evidence.of("leads").findLast(({ t }) => t <= at);
  const lastWrite = evidence.registry.commits.findLast(({ t, epoch }) => t < at && epoch !== leads?.epoch);
  const wasSet = evidence.faults.all.some(({ name, target, from }) => /clock/i.test(name) && target.startsWith("master/") && from < at);
  const absences = evidence.faults.all.filter(({ name, target }) => !/clock/i.test(name) && target === `master/${leads?.value.master}`);
  return wasSet && absences.some(({ from, to }) => from <= at && to >= (lastWrite?.t ?? 0));
}

function hadBadLink({ faults }: Evidence, { t, value }: Probe): boolean {
  return faults.all.some(
    ({ name, from, to }) => (name === "lose-packets" || name === "slow-leader") && from <= t && value.startedAt <= to + PROBE_TIMEOUT_MS,
  );
}

function isQuick({ t, value }: Probe): boolean {
  return value.isServed && t - value.startedAt < QUICK_MS;
}

/** Each gap in its last version. Those that a row has dropped since, or that a restore has lost, still count. */
function recordedGaps(evidence: Evidence): Gap[] {
  const beganAt = new Map(evidence.of("leads").map(({ epoch, t }) => [epoch, t]));
  const all = new Map<string, Gap>();
  const add = ({ epoch, gaps: ofRow }: LeadershipRow, event: HistoryEvent): void => {
    const zero = beganAt.get(epoch);
    if (zero === undefined) return;
    for (const { fromMs, uncertainMs, toMs } of ofRow) {
      all.set(`${epoch} ${fromMs}`, { epoch, earliest: zero + fromMs, latest: zero + fromMs + uncertainMs, end: zero + toMs, event });
    }
  };
  for (const commit of evidence.of("commit")) {
    for (const row of commit.value.rows) if (row.table === "leader" && row.leadership !== undefined) add(row.leadership, commit);
  }
  return [...all.values()];
}

/** The failed probes between two served ones. A gap is recorded only when it ends, and none precedes the first leader. */
function outages(probes: readonly Probe[]): { readonly failed: readonly Probe[]; readonly endedBy: Probe }[] {
  const found: { failed: Probe[]; endedBy: Probe }[] = [];
  let failed: Probe[] | undefined;
  for (const probe of probes) {
    if (!probe.value.isServed) {
      failed?.push(probe);
      continue;
    }
    if (failed !== undefined && failed.length > 0) found.push({ failed, endedBy: probe });
    failed = [];
  }
  return found;
}

function longestRun(probes: readonly Probe[], matches: (probe: Probe) => boolean): readonly Probe[] {
  let [longest, run]: [Probe[], Probe[]] = [[], []];
  for (const probe of probes) {
    if (matches(probe)) run.push(probe);
    else run = [];
    if (run.length > longest.length) longest = run;
  }
  return longest;
}
