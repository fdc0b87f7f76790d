/** Measures the operator's own fault, from before it is caused until the cluster has recovered from the repair. */
import { abortable, delay, withDeadline } from "../../util/async/abort.ts";
import { Scope } from "../../util/async/scope.ts";
import { NO_EPOCH } from "../../util/base/epoch.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { formatDuration } from "../../util/base/units.ts";
import type { AgentView } from "../../wire/gen/mesarch/v1/operator.ts";
import { leadershipsAfter } from "./failovers.ts";
import { HostEffects, readClusterState } from "./host-effects.ts";
import { longestWait } from "./probes.ts";
import { lacking, type Strength, whenWhole } from "./strength.ts";
import type { Stage, Struck } from "./strike.ts";

export interface CustomFault {
  /** Describes the fault in the report. */
  readonly name: string | undefined;
  /** The agents whose hosts the fault takes down, if the operator has named them. */
  readonly agentIds: readonly string[];
  readonly causeAndRepair: (note: (line: string) => void, signal: AbortSignal, onRepair?: () => void) => Promise<void>;
}

export interface CustomStage extends Stage {
  /** How long the cluster may take to recover after the repair. */
  readonly recoveryMs: number;
  readonly note: (line: string) => void;
}

/** The round has measured nothing, through no fault of the cluster. */
export class FaultNotCaused extends MesarchError {
  constructor(message: string) {
    super("internal", message);
  }
}

const POLL_MS = 500;
/** The longest wait for a probe while the cluster is complete. */
const PROBE_MS = 30_000;

export async function measureCustomFault(fault: CustomFault, stage: CustomStage, strength: Strength): Promise<Struck> {
  const { operator, canaries, recoveryMs, note, mark } = stage;
  await using scope = new Scope("custom fault");
  const signal = AbortSignal.any([stage.signal, scope.signal]);
  await withinProbeTime(
    canaries.probes.launch(signal),
    new FaultNotCaused(`even before the fault, no new task ran within ${formatDuration(PROBE_MS)}`),
  );
  const { leader, epoch = NO_EPOCH } = await operator.status({ signal });
  const agentsBefore = await operator.agents({ signal });
  const hosts = fault.agentIds.length === 0 ? undefined : new HostEffects(fault.agentIds, await readClusterState(operator, signal));

  let [isOver, wasNoticed] = [false, false];
  const waiting = longestWait(
    () => canaries.probes.launch(signal),
    () => isOver,
    signal,
  );
  // It is not awaited if the round fails.
  waiting.catch(() => {});
  scope.run(async () => {
    note(`the fault has taken effect: ${await firstEffect({ ...stage, signal }, strength)}`);
    wasNoticed = true;
  });
  scope.run(async () => hosts?.follow(operator, signal));
  mark("fault_ms");
  await fault.causeAndRepair(note, stage.signal, () => mark("repair_ms"));
  note(`waiting up to ${formatDuration(recoveryMs)} for the cluster to recover`);
  await whenWhole(operator, strength, signal, recoveryMs);
  mark("recovered_ms");
  isOver = true;
  const waitedMs = await withinProbeTime(
    waiting,
    new MesarchError("timed_out", `no new task ran within ${formatDuration(PROBE_MS)} after the recovery`),
  );

  const [successor] = await leadershipsAfter(operator, epoch, signal);
  const readRestarted = async (): Promise<ReturnType<typeof restartedAgents>> =>
    restartedAgents(agentsBefore, await operator.agents({ signal: stage.signal }), fault.agentIds);
  const agents = await readRestarted();
  hosts?.observe(await readClusterState(operator, signal));
  return {
    times: { failover_ms: waitedMs, from: leader, to: successor?.master ?? leader, cause: successor?.cause ?? "", phases_ms: {} },
    endedEpoch: successor && epoch,
    downAgents: async () => new Set((await readRestarted()).filter(({ wasDown }) => wasDown).map(({ id }) => id)),
    wasNoticed: wasNoticed || successor !== undefined || agents.length > 0 || hosts?.wasAffected === true,
    missedHosts: hosts?.wasAffected === false,
    downHosts: hosts?.downHosts,
  };
}

/**
 * Returns the agents that were restarted or replaced. `wasDown` means that the fault itself ended their tasks. A restart of the agent alone
 * must not do that, so it counts only if the operator has named the host, or has named none and the host has rebooted.
 */
export function restartedAgents(
  before: readonly AgentView[],
  after: readonly AgentView[],
  named: readonly string[],
): { id: string; wasDown: boolean }[] {
  const records = new Map(after.filter(({ confirmed }) => confirmed).map(({ id, record }) => [id, record]));
  return before.flatMap(({ id, record, confirmed }) => {
    const now = records.get(id);
    if (!confirmed || now?.incarnation?.starts === record?.incarnation?.starts) return [];
    const hasRebooted = now?.bootId !== undefined && record?.bootId !== undefined && now.bootId !== record.bootId;
    return { id, wasDown: named.length > 0 ? named.includes(id) : hasRebooted };
  });
}

async function firstEffect({ operator, signal }: Stage, strength: Strength): Promise<string> {
  for (;;) {
    await delay(POLL_MS, signal);
    const missing = await lacking(operator, strength, signal).catch(() => "no leader responds");
    signal.throwIfAborted();
    if (missing !== "") return missing;
  }
}

async function withinProbeTime<T>(work: Promise<T>, timeout: Error): Promise<T> {
  using deadline = withDeadline(undefined, PROBE_MS);
  return await abortable(work, deadline.signal).catch((error: unknown) => {
    throw deadline.signal.aborted ? timeout : error;
  });
}
