/**
 * An agent recovers before its loop begins. The machine has replayed the journal, so it knows which runs should exist. These steps find
 * out what became of them while no agent ran:
 *
 *   step                                   why here
 *   1. recover the volumes                 the later steps use them
 *   2. inspect every run                   steps 4 and 6 need the result
 *   3. find the runs' network addresses    before a status reports them, or a check connects to them
 *   4. let the features recover            the statuses of step 6 carry their reports
 *   5. find an earlier agent's runs        before the first report to a leader (8.20)
 *   6. give the machine `started`          it now has all facts, and reports the tasks that have ended
 *   7. clean up, and find missing images   this needs the result of step 6, and continues beside the loop
 *   8. watch the runs                      every later change is an ordinary input
 */
import type { Input } from "../core/agent/input.ts";
import { graceOf } from "../core/agent/launches.ts";
import { type AgentState, latestUpdate, livingIn, type Run } from "../core/agent/state.ts";
import type { RunState } from "../core/interfaces/containers.ts";
import type { LeftoverRun } from "../core/interfaces/leftovers.ts";
import { imageFactsIn } from "../core/model/images/image-facts.ts";
import { isServiceInstance } from "../core/model/task-name.ts";
import { MesarchError } from "../util/base/errors.ts";
import type { AgentContext } from "./feature.ts";
import type { AgentParts } from "./parts.ts";
import { runLogFields } from "./reporting/run-log-fields.ts";
import { dataMountsOf } from "./runs/image-facts.ts";
import { memoryClaimOf } from "./runs/memory-claim.ts";
import type { Provisioner } from "./runs/provisioner.ts";
import { diskLimitOf } from "./runs/run-spec.ts";
import { sharedLimitsOf } from "./runs/shared-limits.ts";
import { standbyIdsOf } from "./runs/standby-images.ts";
import { containerRequestOf } from "./runs/start-run.ts";
import type { TaskRunner } from "./runs/task-runner.ts";
import { retryWithBackoff } from "./util/retry-with-backoff.ts";

/** Passes an input directly to the machine. */
type Step = (input: Input) => void;

/** Steps 1 and 2, which write nothing to the journal. */
export async function inspectRuns({ ports, state }: AgentContext, runner: TaskRunner): Promise<Map<string, RunState>> {
  const { volumes, containers } = ports;
  const { checkedTotal, readyVolumes } = state.reservations;
  if (!checkedTotal.ok) throw new MesarchError("invalid", checkedTotal.error);
  await volumes?.recover(readyVolumes);

  containers.shareLimits?.((executorRunId) => sharedLimitsOf(state, executorRunId));
  containers.recordGrace?.((runId) => longestGraceOf(state, runId));
  return runner.inspectAll(state.runs.keys());
}

/** Steps 3 to 8. */
export async function recover(context: AgentContext, parts: AgentParts, runs: ReadonlyMap<string, RunState>, step: Step): Promise<void> {
  const { ports, state } = context;
  const { features, provisioner, runner } = parts;
  await findNetworks(context, provisioner, step);
  for (const feature of features) if (feature.recover) await feature.recover(runs, step);
  await findLeftovers(context, step);
  step({ kind: "started", runs, evicted: ports.evicted });

  releaseEndedContainers(context, provisioner);
  void findImages(context, provisioner);

  runner.watch();
  ports.containers.limitDisk?.((runId) => diskLimitOf(state.runs.get(runId)));
  ports.containers.guardMemory?.((runId) => memoryClaimOf(state, runId));
  for (const feature of features) feature.recovered?.();
}

/** A custom executor gets the longest grace period among its own and those of its tasks. */
function longestGraceOf(state: Readonly<AgentState>, runId: string): number | undefined {
  const living = livingIn(state.runs.get(runId));
  if (living.length === 0) return undefined;
  return living.reduce((longest, task) => Math.max(longest, graceOf(state, task)), 0);
}

async function findNetworks(context: AgentContext, provisioner: Provisioner, step: Step): Promise<void> {
  const { ports, state } = context;
  const find = async ({ id, tasks }: Run): Promise<void> => {
    const [task] = tasks.values();
    try {
      const networks = task && (await provisioner.networksOf(id, containerRequestOf(context, task.accepted)));
      if (networks !== undefined) step({ kind: "networksJoined", runId: id, networks });
    } catch (error) {
      ports.telemetry.log.warn("cannot determine the network addresses of a task", { ...runLogFields(state, id), error });
    }
  };
  await Promise.all([...state.runs.values()].map(find));
}

async function findLeftovers({ ports, state, deliver }: AgentContext, step: Step): Promise<void> {
  const onChange = (runs: readonly LeftoverRun[]): void => deliver({ kind: "leftovers", runs });
  const runs = await ports.leftovers?.find((runId) => state.runs.has(runId), onChange);
  if (runs !== undefined) step({ kind: "leftovers", runs });
}

/** Retries until it succeeds or the agent stops, and logs only the first failure. */
function releaseEndedContainers({ ports, state, signal }: AgentContext, provisioner: Provisioner): void {
  const { clock, random, telemetry } = ports;
  const kept = [...state.runs.keys(), ...standbyIdsOf(state), ...state.leftovers.map(({ runId }) => runId)];
  const isLiving = (runId: string): boolean => livingIn(state.runs.get(runId)).length > 0;
  let isLogged = false;
  const onProblem = (error: unknown): void => {
    if (isLogged) return;
    isLogged = true;
    telemetry.log.warn("cannot release the networks and file systems of containers that ended while the agent was down; retrying", { error });
  };
  retryWithBackoff(() => provisioner.releaseOthers(kept, isLiving), { clock, random, signal, onProblem }).catch(() => {});
}

/** Reports the images and host paths of the instances that an earlier process started without reporting them. Never rejects. */
async function findImages({ ports, state, signal, deliver }: AgentContext, provisioner: Provisioner): Promise<void> {
  for (const task of [...state.tasks.values()]) {
    const info = task.accepted.task;
    if (task.ended || !isServiceInstance(info)) continue;
    const reported = imageFactsIn(latestUpdate(task)?.status);
    const isComplete = reported !== undefined && (reported.hostPaths !== undefined || dataMountsOf(info!).length === 0);
    if (isComplete) continue;

    const runId = task.run.id;
    try {
      const facts = await provisioner.imageFactsOf(runId, info!, ports.containers, signal);
      if (facts !== undefined) deliver({ kind: "imageRead", runId, facts });
    } catch (error) {
      if (signal.aborted) return;
      ports.telemetry.log.warn("cannot read the image of a running task", { ...runLogFields(state, runId), error });
    }
  }
}
