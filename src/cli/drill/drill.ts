/** A drill: canaries, then round after round a fault, a measurement, and a count of what became of every task. */
import { withDeadline } from "../../util/async/abort.ts";
import { Scope } from "../../util/async/scope.ts";
import { NO_EPOCH } from "../../util/base/epoch.ts";
import { errorChain, MesarchError } from "../../util/base/errors.ts";
import type { SchedulerOptions } from "../../sdk/scheduler/scheduler.ts";
import type { OperatorClient } from "../../sdk/operator/operator.ts";
import { counted, measured } from "../output/render.ts";
import { version } from "../version.ts";
import { Application, type ApplicationOptions } from "./application.ts";
import { Canaries, type Placed } from "./canaries.ts";
import { Census } from "./census.ts";
import { drillReport, type DrillFacts, type DrillKind, type DrillReport, type RoundReport } from "../../core/model/drill-report.ts";
import { type CustomFault, FaultNotCaused, measureCustomFault } from "./custom-round.ts";
import { leadershipsAfter, MAX_LEADERSHIPS, unplannedFailovers } from "./failovers.ts";
import { Resubscriptions } from "./resubscriptions.ts";
import { describeFramework } from "./show.ts";
import { whenWhole, strengthOf, type Strength } from "./strength.ts";
import { chooseAgent, restartAgent, strikeLeader, type Stage, type Struck } from "./strike.ts";
import { TimelineRecorder } from "./timeline.ts";
import type { TraceHeaders } from "../../sdk/tracing.ts";

export interface DrillOptions {
  readonly kind: DrillKind;
  /** Required for the kind `custom`. */
  readonly custom?: CustomFault | undefined;
  readonly application: ApplicationOptions;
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
  readonly runner: Required<Pick<DrillReport, "run_by" | "run_from">>;
  /** Under which the report is kept. */
  readonly id: string;
  readonly operator: OperatorClient;
  readonly note: (line: string) => void;
  readonly signal: AbortSignal;
}

/** All rounds of a drill share these. */
interface Setting {
  readonly canaries: Canaries;
  readonly placed: readonly Placed[];
  readonly strength: Strength;
  readonly application: Application;
  readonly recorder: TimelineRecorder;
  /** The number of tasks that ran before the first fault. */
  runningBefore?: number;
}

type RoundOptions = DrillOptions & Pick<Stage, "mark">;

const NO_EFFECT = "the drill noticed no effect of the fault on masters, agents, etcd or the application";
const MISSED_HOSTS = "none of the hosts that --hosts names restarted, fell silent or lost a connection";

/** A round is given up when it takes so much longer than its objective. */
const ROUND_MARGIN_MS = 30_000;

/** Rejects when nothing was struck: refused, no room for canaries, given up, or the fault had no effect. What fails later is a report of that. */
export async function runDrill(options: DrillOptions): Promise<DrillReport> {
  const { kind, operator, note, signal } = options;
  const strength = await readiness(options);
  const agents = await usableAgents(options, strength);
  const recorder = new TimelineRecorder();
  const facts: DrillFacts = {
    kind,
    id: options.id,
    ...(options.custom?.name !== undefined && { name: options.custom.name }),
    started_at: recorder.startedAt.toISOString(),
    ...options.runner,
    cluster: (await operator.status({ signal })).clusterId,
    version: version(),
    canaries: options.canaries,
    rounds: options.rounds,
    objective_ms: options.objectiveMs,
  };
  await using canaries = await Canaries.connect(options);
  note(`launching ${counted(options.canaries, "test task")} on ${counted(agents, "agent")}`);
  const placed = await canaries.launch(options.canaries, agents, signal);
  // Also when a drill before this one, or an upgrade, has just ended.
  await whenWhole(operator, strength, signal);
  await using application = await Application.watch(options.application, { operator, note, signal, now: recorder.now });
  const setting: Setting = { canaries, placed, strength, application, recorder };
  const { rounds, failure } = await runRounds(options, setting);
  const report = drillReport({ ...facts, ...application.facts, timeline: recorder.timeline, runningBefore: setting.runningBefore }, rounds, failure);
  if (report.verdict !== "held" || rounds.some(({ effect_seen }) => effect_seen)) return report;
  if ((options.custom?.agentIds ?? []).length === 0) throw new FaultNotCaused(`nothing was tested: ${NO_EFFECT}. Check that the fault happened`);
  throw new FaultNotCaused(`nothing was tested: ${MISSED_HOSTS}, and the drill noticed no other effect. Check the fault and the names`);
}

/** A round begins only if everything has recovered from the previous one. */
async function runRounds(options: DrillOptions, setting: Setting): Promise<{ rounds: RoundReport[]; failure: string | undefined }> {
  const { kind, operator, signal } = options;
  const { application, recorder } = setting;
  const recordLeaders = (): Promise<void> =>
    operator.leaderHistory({ limit: MAX_LEADERSHIPS, signal }).then(
      (history) => recorder.addLeaderships(history),
      () => signal.throwIfAborted(),
    );
  const rounds: RoundReport[] = [];
  try {
    while (rounds.length < options.rounds && !application.isBroken) {
      rounds.push(await oneRound(options, setting, rounds.length + 1));
      await recordLeaders();
    }
    return { rounds, failure: application.failure };
  } catch (error) {
    signal.throwIfAborted();
    const wasRefused = kind !== "custom" && error instanceof MesarchError && (error.code === "refused" || error.code === "not_found");
    if (rounds.length === 0 && (wasRefused || error instanceof FaultNotCaused)) throw error;
    await recordLeaders();
    application.abandonRound();
    return { rounds, failure: `round ${rounds.length + 1}: ${errorChain(error).join(": ")}` };
  }
}

/** What there is to lose. Rejects with "conflict" when this cluster cannot stand the fault. */
async function readiness({ kind, operator, signal }: DrillOptions): Promise<Strength> {
  const strength = await strengthOf(operator, kind === "custom", signal);
  if (strength.agents === 0) throw new MesarchError("conflict", "no agent is available to run test tasks", { remedy: "See: mesarch agent list" });
  if (kind !== "agent-restart" && kind !== "custom" && strength.masters < 2) {
    throw new MesarchError("conflict", "there is no standby that can take over from the leader", { remedy: "See: mesarch master list" });
  }
  return strength;
}

/** Counts the agents that take new tasks. Rejects with "conflict" if there is none. */
async function usableAgents({ operator, canaries, signal }: DrillOptions, strength: Strength): Promise<number> {
  let count = 0;
  for await (const page of operator.searchAgents({ states: ["active"] }, { signal })) {
    count += page.length;
    // Each test task can have an agent of its own, so the rest of a large cluster need not be listed.
    if (count > canaries) return strength.agents;
  }
  if (count > 0) return count;
  throw new MesarchError("conflict", "no agent can run test tasks, because each is deactivated, drained or silent", {
    remedy: "Find one with mesarch agent list, and run mesarch agent activate.",
  });
}

async function oneRound(options: DrillOptions, setting: Setting, round: number): Promise<RoundReport> {
  const { operator, signal } = options;
  const { canaries, strength, application, recorder } = setting;
  const mark: Stage["mark"] = (moment) => recorder.mark(round, moment);
  const note = (line: string): void => options.note(`round ${round}: ${line}`);
  const { epoch = NO_EPOCH } = await operator.status({ signal });
  // The previous round may have taken some canaries down with their host.
  if (options.kind === "custom") await canaries.launch(options.canaries, strength.agents, signal);
  await using census = await Census.begin({ operator, frameworkId: canaries.frameworkId, signal });
  setting.runningBefore ??= census.running;
  await application.beginRound();
  const resubscriptions = new Resubscriptions(operator, (await operator.frameworks({ signal })).filter(({ id }) => id !== canaries.frameworkId));
  const following = new Scope("frameworks");
  following.run((stopped) => resubscriptions.follow(stopped));
  const struck = await faultAndRecovery({ ...options, note, mark }, setting).finally(() => following.stop());
  if (struck.downHosts !== undefined) application.excuseIngresses(struck.downHosts);

  const onWait = (count: number): void => note(`waiting up to a minute for ${counted(count, "framework")} to subscribe again`);
  // A returning framework may harm tasks or crash, so the frameworks are checked both before and after the tasks.
  await resubscriptions.outcomes(signal, onWait);
  const tasks = await census.outcome(struck.downAgents);
  if (struck.canary !== undefined) await canaries.retire(struck.canary, signal);
  const { wasAffected, findings: ofApplication, ...judged } = await application.endRound(note);
  const frameworks = await resubscriptions.outcomes(signal, onWait);
  const unplanned = unplannedFailovers(await leadershipsAfter(operator, epoch, signal), struck.endedEpoch);
  const absent = frameworks.filter(({ outcome }) => outcome === "absent");
  const hasResubscribed = frameworks.some(({ after_ms }) => after_ms !== null);
  const wasNoticed = struck.wasNoticed !== false || wasAffected || hasResubscribed || census.wasAnyStopped || tasks.findings.length + absent.length > 0;
  const findings = [
    ...(struck.missedHosts === true ? [MISSED_HOSTS] : wasNoticed ? [] : [NO_EFFECT]),
    ...tasks.findings,
    ...absent.map((framework) => `the framework ${describeFramework(framework)}`),
    ...ofApplication,
    ...unplanned.map(({ from, to, cause }) => `an unplanned failover from ${from} to ${to} (${cause}); see mesarch leader history`),
  ];
  for (const finding of findings) note(finding);
  const seen = { unplanned_failovers: unplanned, effect_seen: wasNoticed };
  return { round, ...struck.times, tasks: tasks.counts, frameworks, ...seen, ...judged, findings };
}

async function faultAndRecovery(options: RoundOptions, { canaries, placed, strength }: Setting): Promise<Struck> {
  const { kind, operator, note, signal, mark } = options;
  const recoveryMs = options.application.recovery.longestMs;
  if (kind === "custom") return measureCustomFault(options.custom!, { operator, canaries, signal, recoveryMs, note, mark }, strength);
  const struck = await strike(kind, options, canaries, placed);
  note(`${struck.times.from} ${deed[kind]}; a new task was running after ${measured(struck.times.failover_ms)}; waiting for the cluster to recover`);
  await whenWhole(operator, strength, signal, recoveryMs);
  mark("recovered_ms");
  return struck;
}

type BuiltInKind = Exclude<DrillKind, "custom">;

const deed: { readonly [K in BuiltInKind]: string } = { handover: "handed over", crash: "crashed", hang: "hung", "agent-restart": "died" };

async function strike(kind: BuiltInKind, { operator, agent, objectiveMs, signal, mark }: RoundOptions, canaries: Canaries, placed: readonly Placed[]): Promise<Struck> {
  const limitMs = objectiveMs + ROUND_MARGIN_MS;
  using deadline = withDeadline(signal, limitMs);
  try {
    const stage = { operator, canaries, signal: deadline.signal, mark };
    if (kind !== "agent-restart") return await strikeLeader(kind, stage);
    return await restartAgent(await chooseAgent(operator, placed, agent, deadline.signal), stage);
  } catch (error) {
    if (signal.aborted || !deadline.signal.aborted) throw error;
    throw new MesarchError("timed_out", `no new task was running within ${limitMs / 1_000} s after the fault`);
  }
}
