/** Reviews the load of each autoscaled service every few seconds, during one term. The folder machine makes the decisions. */
import { MesarchError } from "../../../../sdk/index.ts";
import { delay, repeat } from "../../../../util/async/abort.ts";
import type { Log } from "../../../common/framework.ts";
import { pacer } from "../../../common/machine-runner.ts";
import type { SnapshotCache } from "../../../common/waiting/snapshot.ts";
import { Trial } from "../../../common/waiting/trial.ts";
import type { MachineAccess } from "../../machine-access.ts";
import { Autoscaled } from "./machine/autoscale-state.ts";
import { carryOut, type Plan, reviewLoad, tryGrowth } from "./machine/review.ts";
import type { LoadSource } from "../usage/load.ts";

export interface AutoscalerOptions {
  readonly machine: MachineAccess;
  readonly load: LoadSource;
  readonly cluster: Pick<SnapshotCache, "read"> | undefined;
  readonly log: Pick<Log, "warn">;
  /** Fires when the term has ended. */
  readonly signal: AbortSignal;
}

const REVIEW_INTERVAL_MS = 5_000;
/** Autoscaling uses at most an eighth of the rate at which the masters let the framework write. */
const WRITTEN_BYTES_PER_MS = 256;

export async function runAutoscaler(options: AutoscalerOptions): Promise<void> {
  const { machine, log, signal } = options;
  await repeat(signal, machine.clock, async () => {
    await reviewAll(options).catch((error: unknown) => signal.aborted || log.warn("autoscaling has failed, and is tried again", { error }));
    return REVIEW_INTERVAL_MS;
  });
}

async function reviewAll({ machine, load, cluster, signal }: AutoscalerOptions): Promise<void> {
  const pace = pacer(machine.clock);
  // The services of one round share a trial, so that they do not count on the same room.
  let sharedTrial: Promise<Trial | undefined> | undefined;
  const fit = async (plan: Plan): Promise<Plan> => {
    const trial = await (sharedTrial ??= cluster?.read().then((snapshot) => snapshot && new Trial(snapshot)));
    const steps = machine.read((state) => tryGrowth(state, trial, plan));
    for (let step = steps.next(); ; step = steps.next()) {
      if (step.done === true) return step.value;
      await pace();
    }
  };
  for (const id of machine.read((state) => [...state.of(Autoscaled).ids])) {
    await pace();
    if (signal.aborted) return;
    const plan = machine.read((state) => reviewLoad(state, id, load.loadOf(id)));
    if (plan === undefined) continue;
    const bytes = await store(machine, plan.to > plan.from ? await fit(plan) : plan);
    await delay(bytes / WRITTEN_BYTES_PER_MS, signal, machine.clock).catch(() => {});
  }
}

/** Returns the number of bytes that were written. A full store refuses further instances, but other services may still shrink. */
async function store(machine: MachineAccess, plan: Plan): Promise<number> {
  try {
    return await machine.command((state) => {
      const earlier = state.writes.length;
      carryOut(state, plan);
      return state.writes.slice(earlier).reduce((sum, { value }) => sum + (value?.length ?? 0), 0);
    }, plan.to > plan.from);
  } catch (error) {
    if (!(error instanceof MesarchError) || error.code !== "exhausted") throw error;
    const hold = { message: error.message, remedy: error.remedy ?? "" };
    return plan.to > plan.from ? store(machine, { ...plan, to: plan.from, hold }) : 0;
  }
}
