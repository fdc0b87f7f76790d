/** A drill: canaries, then round after round a fault, a measurement, and a count of what became of every task. */
import { withDeadline } from "../../util/async/abort.ts";
import { Scope } from "../../util/async/scope.ts";
import { NO_EPOCH } from "../../util/base/epoch.ts";
import { errorChain, MesarchError } from "../../util/base/errors.ts";
import type { SchedulerOptions } from "../../sdk/scheduler/scheduler.ts";
import type { OperatorClient } from "../../sdk/operator/operator.ts";
import { counted, measured } from "../output/render.ts";
import { version } from "../version.ts";
import { Canaries, type Placed } from "./canaries.ts";
import { Census } from "./census.ts";
import { drillReport, type DrillFacts, type DrillKind, type DrillReport, type RoundReport } from "../../core/model/drill-report.ts";
import { type CustomFault, FaultNotCaused, measureCustomFault } from "./custom-round.ts";
import { leadershipsAfter, unplannedFailovers } from "./failovers.ts";
import { Resubscriptions } from "./resubscriptions.ts";
import { describeFramework } from "./show.ts";
import { whenWhole, strengthOf, type Strength } from "./strength.ts";
import { chooseAgent, restartAgent, strikeLeader, type Struck } from "./strike.ts";
import type { TraceHeaders } from "../../sdk/tracing.ts";

export interface DrillOptions {
  readonly kind: DrillKind;
  /** Required for the kind `custom`. */
  readonly custom?: CustomFault | undefined;
  readonly rounds: number;
  readonly canaries: number;
  readonly objectiveMs: number;
  /** Whose offers the canaries use. */
  readonly role: string;
  /** Id or host of the agent to restart; default: the one that runs most canaries. */
  readonly agent: string | undefined;
  readonly masters: readonly string[];
  /** Where masters are remembered. */
  readonly mastersFile?: string | undefined;
  /** File of who this is, or what it shows instead. */
  readonly identity?: string | undefined;
  readonly credentials?: SchedulerOptions["credentials"];
  /** What launches of the drill belong to. */
  readonly trace?: TraceHeaders | undefined;
  /** Longest wait for an answer of the cluster, in milliseconds. */
  readonly timeoutMs: number;
  /** Under which the report is kept. */
  readonly id: string;
  readonly operator: OperatorClient;
  readonly note: (line: string) => void;
  readonly signal: AbortSignal;
}

/** A round is given up when it takes so much longer than its objective. */
const ROUND_MARGIN_MS = 30_000;

/** Rejects when nothing was struck: refused, no room for canaries, given up. What fails later is a report of that. */
export async function runDrill(options: DrillOptions): Promise<DrillReport> {
  const { kind, operator, note, signal } = options;
  const strength = await readiness(options);
  const facts: DrillFacts = {
    kind,
    id: options.id,
    ...(options.custom?.name !== undefined && { name: options.custom.name }),
    started_at: new Date().toISOString(),
    cluster: (await operator.status({ signal })).clusterId,
    version: version(),
    canaries: options.canaries,
    rounds: options.rounds,
    objective_ms: options.objectiveMs,
  };
  await using canaries = await Canaries.connect(options);
  note(`launching ${options.canaries === 1 ? "1 canary" : `${options.canaries} canaries`} on ${counted(strength.agents, "agent")}`);
  const placed = await canaries.launch(options.canaries, strength.agents, signal);
  // Also when a drill before this one, or an upgrade, has just ended.
  await whenWhole(operator, strength, signal);
  const results: RoundReport[] = [];
  try {
    while (results.length < options.rounds) results.push(await oneRound(options, canaries, placed, strength, results.length + 1));
    return drillReport(facts, results);
  } catch (error) {
    signal.throwIfAborted();
    const wasRefused = kind !== "custom" && error instanceof MesarchError && (error.code === "refused" || error.code === "not_found");
    if (results.length === 0 && (wasRefused || error instanceof FaultNotCaused)) throw error;
    return drillReport(facts, results, `round ${results.length + 1}: ${errorChain(error).join(": ")}`);
  }
}

/** What there is to lose. Rejects with "conflict" when this cluster cannot stand the fault. */
async function readiness({ kind, operator, signal }: DrillOptions): Promise<Strength> {
  const strength = await strengthOf(operator, kind === "custom", signal);
  if (strength.agents === 0) throw new MesarchError("conflict", "no agent is available to run canaries", { remedy: "See: mesarch agent list" });
  if (kind !== "agent-restart" && kind !== "custom" && strength.masters < 2) {
    throw new MesarchError("conflict", "there is no standby that can take over from the leader", { remedy: "See: mesarch master list" });
  }
  return strength;
}

async function oneRound(options: DrillOptions, canaries: Canaries, placed: readonly Placed[], strength: Strength, round: number): Promise<RoundReport> {
  const { operator, signal } = options;
  const note = (line: string): void => options.note(`round ${round}: ${line}`);
  const { epoch = NO_EPOCH } = await operator.status({ signal });
  // The previous round may have taken some canaries down with their host.
  if (options.kind === "custom") await canaries.launch(options.canaries, strength.agents, signal);
  await using census = await Census.begin({ operator, frameworkId: canaries.frameworkId, signal });
  const resubscriptions = new Resubscriptions(operator, (await operator.frameworks({ signal })).filter(({ id }) => id !== canaries.frameworkId));
  const following = new Scope("frameworks");
  following.run((stopped) => resubscriptions.follow(stopped));
  const struck = await faultAndRecovery({ ...options, note }, canaries, placed, strength).finally(() => following.stop());

  const onWait = (count: number): void => note(`waiting up to a minute for ${counted(count, "framework")} to subscribe again`);
  // A returning framework may harm tasks or crash, so the frameworks are checked both before and after the tasks.
  await resubscriptions.outcomes(signal, onWait);
  const tasks = await census.outcome(struck.downAgents);
  if (struck.canary !== undefined) await canaries.retire(struck.canary, signal);
  const frameworks = await resubscriptions.outcomes(signal, onWait);
  const unplanned = unplannedFailovers(await leadershipsAfter(operator, epoch, signal), struck.endedEpoch);
  const findings = [
    ...(struck.findings ?? []),
    ...tasks.findings,
    ...frameworks.filter(({ outcome }) => outcome === "absent").map((framework) => `the framework ${describeFramework(framework)}`),
    ...unplanned.map(({ from, to, cause }) => `an unplanned failover from ${from} to ${to} (${cause}); see mesarch leader history`),
  ];
  for (const finding of findings) note(finding);
  return { round, ...struck.times, tasks: tasks.counts, frameworks, unplanned_failovers: unplanned, findings };
}

async function faultAndRecovery(options: DrillOptions, canaries: Canaries, placed: readonly Placed[], strength: Strength): Promise<Struck> {
  const { kind, operator, note, signal } = options;
  if (kind === "custom") return measureCustomFault(options.custom!, { operator, canaries, signal }, strength, note);
  const struck = await strike(kind, options, canaries, placed);
  note(`${struck.times.from} ${deed[kind]}; a new task was running after ${measured(struck.times.failover_ms)}; waiting for the cluster to recover`);
  await whenWhole(operator, strength, signal);
  return struck;
}

type BuiltInKind = Exclude<DrillKind, "custom">;

const deed: { readonly [K in BuiltInKind]: string } = { handover: "handed over", crash: "crashed", hang: "hung", "agent-restart": "died" };

async function strike(kind: BuiltInKind, { operator, agent, objectiveMs, signal }: DrillOptions, canaries: Canaries, placed: readonly Placed[]): Promise<Struck> {
  const limitMs = objectiveMs + ROUND_MARGIN_MS;
  using deadline = withDeadline(signal, limitMs);
  try {
    const stage = { operator, canaries, signal: deadline.signal };
    if (kind !== "agent-restart") return await strikeLeader(kind, stage);
    return await restartAgent(await chooseAgent(operator, placed, agent, deadline.signal), stage);
  } catch (error) {
    if (signal.aborted || !deadline.signal.aborted) throw error;
    throw new MesarchError("timed_out", `no new task was running within ${limitMs / 1_000} s after the fault`);
  }
}
