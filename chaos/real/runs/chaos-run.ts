/** One run: quiet, faults by the seed, healing, rest, last readings. */
import { setTimeout as delay } from "node:timers/promises";
import { MesarchError } from "../../../src/util/base/errors.ts";
import type { Wants } from "../actors/player.ts";
import { LAUNCH_MODES } from "../actors/launch-modes.ts";
import { changesLeader, IMPATIENT, pacesOf } from "../expectations.ts";
import { find, findFakeTime, MissingTool, type Tool } from "../host/tools.ts";
import { monotonicMs } from "../monotonic.ts";
import { allFaults, namedFaults, obstacle } from "../nemesis/catalogue.ts";
import type { FaultKind } from "../nemesis/fault.ts";
import { defaultRounds, type Round, roundOf, rounds } from "../nemesis/plan.ts";
import type { ChaosOrder, Workload } from "../orders.ts";
import { perform, type Performance, USUAL_RESOURCES } from "../performance.ts";
import type { Stage } from "../stage.ts";
import { KILL_USER_FRAMEWORK } from "../user-framework/activity.ts";
import { runTrials } from "../user-framework/run-trials.ts";

const WANTS: { readonly [W in Workload]: Wants } = {
  mixed: { services: 12, jobs: 3, jobBeats: [1, 20], killEveryMs: 3_000, reconcileEveryMs: 4_000, forgetsAck: 0.1 },
  services: { services: 40, jobs: 1, jobBeats: [5, 10], killEveryMs: undefined, reconcileEveryMs: 5_000, forgetsAck: 0 },
  churn: { services: 2, jobs: 10, jobBeats: [1, 6], killEveryMs: undefined, reconcileEveryMs: 5_000, forgetsAck: 0.1 },
  executors: { services: 12, jobs: 4, jobBeats: [5, 40], killEveryMs: 4_000, reconcileEveryMs: 5_000, forgetsAck: 0.1, ways: LAUNCH_MODES },
  containers: { services: 12, jobs: 3, jobBeats: [1, 20], killEveryMs: 3_000, reconcileEveryMs: 4_000, forgetsAck: 0.1, containers: 0.5 },
  images: {
    services: 12,
    jobs: 4,
    jobBeats: [1, 20],
    killEveryMs: 3_000,
    reconcileEveryMs: 4_000,
    forgetsAck: 0.1,
    containers: 0.7,
    images: 0.7,
    stormEvery: 5,
  },
  volumes: {
    services: 6,
    jobs: 6,
    jobBeats: [1, 15],
    killEveryMs: undefined,
    reconcileEveryMs: 5_000,
    forgetsAck: 0,
    volumes: 0.7,
    destroysBusyVolume: true,
    maintenance: true,
  },
};

/** The host's own containerd is not to be broken, and what is swapped out is still taken. */
const WITH_IMAGES = ["--containerd=own", "--cgroups-limit-swap"];

/** Without these programs, every container fails to start and is retried as a new task, so the run would test none. */
const NEEDED_TOOLS: { readonly [W in Workload]?: readonly Tool[] } = { containers: ["runc"], images: ["runc", "containerd"] };

/** The faults with which the harness repeats each kind of interruption of the user's framework. */
const INTERRUPTIONS = [
  ["failover", changesLeader],
  ["restart", (name: string) => name === KILL_USER_FRAMEWORK],
] as const;

/** The faults of a run. Throws for one that this machine cannot do. */
function faultsOf({ nemesis }: ChaosOrder, abilities: Stage["abilities"]): FaultKind[] {
  if (nemesis === "all") return allFaults(IMPATIENT.agentPingTimeoutMs).filter((kind) => obstacle(kind, abilities) === undefined);
  return nemesis.map((name) => {
    const kind = namedFaults(IMPATIENT.agentPingTimeoutMs).find((each) => each.name === name)!;
    const problem = obstacle(kind, abilities);
    if (problem !== undefined) throw new MesarchError("invalid", `${name} cannot be done here: ${problem}`);
    return kind;
  });
}

/** Resolves with the exit code. */
export async function chaosRun(order: ChaosOrder, performance: Performance): Promise<number> {
  const { stage, signal } = performance;
  for (const tool of NEEDED_TOOLS[order.workload] ?? []) if (find(tool) === undefined) throw new MissingTool(tool);
  const kinds = faultsOf(order, stage.abilities);
  /** The faults that must have happened: the opening one, or those that were named and had their turn. */
  const demanded = new Set<string>();
  const needs = new Set(kinds.flatMap((kind) => kind.needs));
  return perform(performance, {
    order,
    kinds,
    settings: IMPATIENT,
    paces: pacesOf(order.timeMs),
    workload: order.workload,
    demanded,
    agentFlags: [USUAL_RESOURCES, ...(order.workload === "images" ? WITH_IMAGES : [])],
    previous: order.previous,
    framework: order.framework,
    disks: needs.has("disk"),
    ownBoot: needs.has("ownBoot"),
    fakeTime: needs.has("fakeTime") ? findFakeTime() : undefined,
    play: { seed: order.seed, wants: WANTS[order.workload], guests: order.workload === "mixed", failoverTimeoutSeconds: 3_600 },
    async chaos(nemesis, answersAgain, _observed, framework) {
      const pause = (ms: number): Promise<void> => delay(ms, undefined, { signal }).catch(() => {});
      const play = async (round: Round): Promise<void> => {
        await nemesis.play(round);
        await answersAgain();
        await pause(round.pauseMs);
      };
      const until = monotonicMs() + order.timeMs;
      for (const round of order.nemesis === "all" ? defaultRounds(order.seed, kinds, order.size.masters) : rounds(order.seed, kinds)) {
        if (monotonicMs() >= until || signal.aborted) break;
        if (order.nemesis !== "all" || round.number === 0) for (const { kind } of round.faults) demanded.add(kind.name);
        await play(round);
      }
      if (framework === undefined || order.framework?.allowsChurn === true) return;
      for (const [kind, isCause] of INTERRUPTIONS) {
        const fault = kinds.find(({ name }) => isCause(name) && demanded.has(name));
        if (fault === undefined) continue;
        await runTrials({ framework, kind, interrupt: () => play(roundOf(order.seed, fault)), tell: performance.tell, signal });
      }
    },
  });
}
