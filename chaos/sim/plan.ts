/**
 * A run as data: what the cluster is made of, what its frameworks want, and which faults come when. Drawn from a seed;
 * can be shrunk, written to a file and read again. The seed also decides, by concern, all that is left to chance.
 *
 * In 15 % of the seeds the store is restored from a backup, using the code of `mesarch registry restore` (13.2, I66).
 *
 * In some of the seeds without a restore, an old copy of the data is put into the store without `mesarch registry restore`, and the correct
 * data is put back later. In between, only agents that have acted on newer state reach the masters. The rollback must be detected, and
 * those agents must not be harmed (9.6).
 */
import { agentsNeeded, type Broken, drawBroken, drawLostGuide, drawStranger, isSufficient } from "./broken.ts";
import type { BuiltInFaultName, BuiltInPlan } from "./built-in/plan.ts";
import { Chance } from "./world/chance.ts";
import type { CloneFaultName } from "./clones/plan.ts";
import type { CopyFaultName } from "./copies/plan.ts";
import type { DiskFaultName } from "../history/disk-faults.ts";
import type { FrameworkPlan } from "./actors/frameworks.ts";
import { meddlingNames, type MeddlingName } from "./actors/meddling.ts";
import { drawOrders, isResourceOrder, type Order } from "./orders.ts";

/** Faults by name: what they do is in `faults.ts`. */
export const faultNames = [
  "killMaster",
  "stopMaster",
  "freezeMaster",
  "killAllMasters",
  "loseMasterHost",
  "stepDown",
  "killAgent",
  "freezeAgent",
  "powerOffAgent",
  "loseAgentHost",
  "killScheduler",
  "cutMasterFromStore",
  "deafMaster",
  "storeWithoutQuorum",
  "storeSlow",
  "storeFull",
  "loseCommitReply",
  "holdCommit",
  "revokeLease",
  "compact",
  "restartWatches",
  "cutMasterFromPeers",
  "cutAgentFromLeader",
  "cutAgentFromAll",
  "cutOneWay",
  "cutScheduler",
  "resetConnections",
  "slowHost",
  "jumpWallClock",
  "fullDisk",
  "slowDisk",
  "lateWatches",
  "cutMasterFromAgents",
  "killAtCommit",
  "killAtJournal",
  "restoreBackup",
  "mistakeBackup",
  "freezeScheduler",
  "killWatcher",
  "freezeWatcher",
  "cutWatcher",
  "lowerStoreLimit",
  "failMasterDisk",
] as const;

export type FaultName = (typeof faultNames)[number] | BuiltInFaultName | CloneFaultName | CopyFaultName | DiskFaultName | "cutAgentOneWay" | "starveMasters";

/** What frameworks do to their executors. */
const dealingNames = ["shutdown", "message", "killUnheard"] as const;
type DealingName = (typeof dealingNames)[number];

export interface Fault {
  readonly at: number;
  readonly name: FaultName;
  /** Which one, where there are several; a target that leads is sought by negative numbers. Of backups: how many newer ones are passed over. */
  readonly target: number;
  readonly forMs: number;
}

export interface Action {
  readonly at: number;
  readonly framework: number;
  /** `killNext`: whatever is launched next, as soon as its launch is acknowledged. */
  readonly name: "kill" | "killNext" | "reconcile" | "reconcileAll" | DealingName | MeddlingName;
}

export interface Plan {
  readonly seed: number;
  /** Describes a plan of the restore matrix. */
  readonly title?: string;
  /** The time of a command that must write to the registry. */
  readonly storesAt?: number;
  readonly durationMs: number;
  readonly masters: number;
  /** Of so many masters agents are told, from the first on; of all if not said. */
  readonly told?: number;
  readonly agents: number;
  readonly frameworks: readonly FrameworkPlan[];
  readonly latencyMs: number;
  /** The round trip between any two hosts, besides `latencyMs`. No master is beside etcd's leader, and none may stall (3.23). */
  readonly distanceMs?: number;
  readonly storeMs: number;
  readonly syncMs: number;
  readonly abandonedLands: number;
  readonly agentPingTimeoutMs: number;
  readonly offerTimeoutMs: number;
  /** Between masters; four times as long is silence. */
  readonly heartbeatMs: number;
  /** A client probes the masters twice a second (I88). Other plans have none, so that their leaders can be idle. */
  readonly probesService?: boolean;
  /** Scales the leader's batch limits, pacing and session queue down, so that a small cluster reaches them (3.19, 3.20, 5.3). */
  readonly smallBatches?: true;
  /** Makes each framework's history so small that finished tasks evict one another (4.6). */
  readonly historySlots?: number;
  /** A framework's call that takes longer is a flaw. Only for plans without faults. */
  readonly maxCallMs?: number;
  /** The registry starts in the first format, as an earlier release created it. The first leader raises it. */
  readonly oldFormat?: true;
  readonly faults: readonly Fault[];
  readonly actions: readonly Action[];
  readonly orders: readonly Order[];
  /** What is not healed with the rest; nothing if not said. */
  readonly broken?: Broken;
  /** The masters check for silent hosts (5.8). */
  readonly hostChecks?: true;
  /** The number of zones. Only plans with host episodes have it, and they run other services: see `hosts/plan.ts`. */
  readonly zones?: number;
  /** The range with which the cluster network is enabled at the start. */
  readonly clusterNetwork?: string;
  /** Set if the services and cron frameworks run. */
  readonly builtIn?: BuiltInPlan;
}

/** Leading masters are what most faults should meet. */
export const LEADER = -1;

export const QUIET_MS = 10_000;
/** In how many of the seeds an operator has to restore a backup, and in how many something stays broken. */
const RESTORES = 0.15;
const BROKEN = 0.3;
/** In how many of the others somebody puts an old copy into the store, and for how long at most. */
const MISTAKES = 0.2;
const LONGEST_MISTAKE_MS = 20_000;
/** The share of seeds that start in the first format. */
const OLD_FORMAT = 0.6;
/** How many frameworks that could avoid an agent do. */
const AVERSIONS = 0.5;
/** The share of the seeds that have `smallBatches`. */
const SMALL_BATCHES = 0.5;
/**
 * The share of the seeds with `smallBatches` that also have `historySlots`, and their number. As in the product, it exceeds the
 * rows of a batch, so no task is evicted by the batch that moves it to the history.
 */
const SMALL_HISTORY = { share: 0.6, slots: 8 } as const;
/** From healing to a handover on purpose. */
export const HANDOVER_MS = 20_000;
/** In how many of the seeds. */
const PRODUCT_HEARTBEATS = 0.05;
/** This long after healing leadership is not to change any more (I29). */
export const CALM_AFTER_MS = 60_000;

/** How long it may take after healing until all is as wanted. Where something stays broken agents are given up after a full window, and one in a minute (5.5). */
const CONTENT_MS = { whole: 150_000, broken: 270_000 } as const;
/** From the last kill to the end: what replaces the killed has to be launched, and jobs that are launched with it done. */
const LAST_KILL_MS = 60_000;
/** The part of a run that faults have. They meet most in the first minutes: all that comes later costs as much, and finds little. */
const FAULTY = { whole: 0.25, broken: 0.2 } as const;

/** When faults end, in milliseconds since the beginning. */
export function healAt({ durationMs, broken }: Plan): number {
  return Math.round(durationMs * FAULTY[broken === undefined ? "whole" : "broken"]);
}

/** When frameworks are told to end everything. */
export function endAt(plan: Plan): number {
  return healAt(plan) + CONTENT_MS[plan.broken === undefined ? "whole" : "broken"];
}

export function drawPlan(seed: number, durationMs = 600_000): Plan {
  const shape = new Chance(seed, "shape");
  const masters = shape.pick([1, 2, 3, 3, 3, 3, 5]);
  const agents = shape.integer(1, 5);
  const sdk = new Chance(seed, "sdk");
  const frameworks = Array.from({ length: shape.integer(1, 3) }, (_, i) => drawFramework(shape, sdk, `f${i + 1}`));
  const hasSmallBatches = new Chance(seed, "batches").happens(SMALL_BATCHES);
  const cluster = {
    seed,
    durationMs,
    masters,
    // One is enough to begin: it names the others (2.21).
    told: new Chance(seed, "told").pick([masters, masters, 1]),
    agents: Math.max(agents, agentsNeeded(frameworks)),
    frameworks,
    latencyMs: shape.pick([0.2, 1, 1, 5]),
    storeMs: shape.pick([1, 2, 2, 8]),
    syncMs: shape.pick([0.5, 2, 10]),
    abandonedLands: shape.pick([0, 0.3, 1]),
    agentPingTimeoutMs: shape.pick([75_000, 75_000, 20_000]),
    offerTimeoutMs: shape.pick([0, 0, 20_000]),
    // The product's own 100 ms are the smaller part: with them heartbeats are most of what a run costs.
    heartbeatMs: drawHeartbeat(new Chance(seed, "heartbeats")),
    probesService: seed % 3 === 1,
    ...(hasSmallBatches && { smallBatches: true as const }),
    ...(new Chance(seed, "format").happens(OLD_FORMAT) && { oldFormat: true as const }),
    ...(hasSmallBatches && new Chance(seed, "history").happens(SMALL_HISTORY.share) && { historySlots: SMALL_HISTORY.slots }),
    faults: [],
    actions: [],
    orders: [],
  };
  const heals = new Chance(seed, "heals");
  const drawn = heals.happens(BROKEN) ? drawBroken(heals, cluster) : undefined;
  const broken = drawn === undefined ? drawLostGuide(new Chance(seed, "guide"), cluster) : drawStranger(new Chance(seed, "stranger"), drawn, masters);
  const plan: Plan = drawMovers(drawVolumes(drawChecks(drawExecutors(drawAversions({ ...cluster, ...(broken && { broken }) })))));
  // Who stays away must be waited for no longer by the next leader than by this one. A stranger has to find out by itself.
  const handover = broken === undefined || broken.frameworks.length === 0 || broken.strangerFirst === true ? [] : [{ at: healAt(plan) + HANDOVER_MS, name: "stepDown" as const, target: LEADER, forMs: 1 }];
  const orders = drawOrders(seed, QUIET_MS, healAt(plan), (broken?.agents ?? []).map(({ index }) => index));
  return { ...plan, faults: [...drawFaults(plan), ...handover], actions: [...drawActions(plan), ...drawMeddling(plan), ...dealingNames.flatMap((name) => drawDealings(plan, name))], orders };
}

/** The plan without reservations, volumes, quota and maintenance, and with the default sizes of batches and history. */
export function tasksOnly({ smallBatches: _small, historySlots: _slots, ...plan }: Plan): Plan {
  const frameworks = plan.frameworks.map(({ volumes: _, ...framework }) => framework);
  return { ...plan, frameworks, orders: plan.orders.filter(({ name }) => !isResourceOrder(name)) };
}

function drawHeartbeat(chance: Chance): number {
  return chance.happens(PRODUCT_HEARTBEATS) ? 100 : chance.pick([500, 1_000]);
}

/** Some frameworks exclude the last agent by their offer constraints, where the others are sufficient without it. */
function drawAversions(plan: Plan): Plan {
  const frameworks = plan.frameworks.map((framework) => {
    const isAverse = new Chance(plan.seed, `avoids/${framework.name}`).happens(AVERSIONS);
    return isAverse && !framework.sdk ? { ...framework, avoids: plan.agents - 1 } : framework;
  });
  const averse = { ...plan, frameworks };
  return isSufficient(averse) ? averse : plan;
}

/** Half of the frameworks have nothing but commands. */
function drawExecutors(plan: Plan): Plan {
  const frameworks = plan.frameworks.map((framework) => {
    const chance = new Chance(plan.seed, `executors/${framework.name}`);
    const [inExecutors, grouped] = chance.pick([[0, 0], [0, 0], [0, 0], [0.5, 0], [0, 0.5], [0.7, 0.7]] as const);
    return { ...framework, ...(inExecutors > 0 && { inExecutors }), ...(grouped > 0 && { grouped }) };
  });
  return { ...plan, frameworks };
}

function drawChecks(plan: Plan): Plan {
  const frameworks = plan.frameworks.map((framework) => {
    const checked = new Chance(plan.seed, `checked/${framework.name}`).pick([0, 0, 0, 0.7]);
    return checked === 0 ? framework : { ...framework, checked };
  });
  return { ...plan, frameworks };
}

function drawMovers(plan: Plan): Plan {
  const frameworks = plan.frameworks.map((framework) =>
    new Chance(plan.seed, `movesTasks/${framework.name}`).happens(0.5) ? { ...framework, movesTasks: true } : framework,
  );
  return { ...plan, frameworks };
}

function drawVolumes(plan: Plan): Plan {
  const frameworks = plan.frameworks.map((framework) => {
    const volumes = new Chance(plan.seed, `volumes/${framework.name}`).pick([0, 0, 0.3, 0.7]);
    return volumes === 0 ? framework : { ...framework, volumes };
  });
  return { ...plan, frameworks };
}

function drawFramework(shape: Chance, sdk: Chance, name: string): FrameworkPlan {
  const jobMs = shape.pick([500, 4_000, 20_000]);
  const drawn = {
    name,
    failoverTimeoutS: shape.pick([3_600, 3_600, 3_600, 60, 0]),
    partitionAware: shape.happens(0.7),
    services: shape.integer(0, 3),
    // So many that they can be done between healing and the end, on one agent.
    jobs: shape.integer(0, jobMs > 10_000 ? 8 : 30),
    jobMs,
    forgetsAck: shape.pick([0, 0, 0.1]),
    sdk: sdk.happens(0.5),
  };
  // As is every framework of the SDK.
  return { ...drawn, partitionAware: drawn.partitionAware || drawn.sdk };
}

/** Few kinds in a run, some of them often: rare combinations are met by many seeds, not by one. */
function drawFaults(plan: Plan): Fault[] {
  const faults = faultNames.filter((name) => name !== "restoreBackup" && name !== "mistakeBackup").flatMap((name) => drawKind(plan, name));
  return [...faults, ...drawRestores(plan)].sort((a, b) => a.at - b.at);
}

/** Each kind by a chance of its own: a kind more changes no other. */
function drawKind(plan: Plan, name: FaultName): Fault[] {
  const chance = new Chance(plan.seed, `fault/${name}`);
  if (!chance.happens(name === "lowerStoreLimit" ? (plan.smallBatches ? 0.8 : 0) : 0.25)) return [];
  const faults: Fault[] = [];
  const everyMs = chance.pick([8_000, 25_000, 60_000]);
  const durations = chance.pick([[300, 2_000], [300, 2_000, 8_000], [8_000, 40_000, 120_000]]);
  for (let at = QUIET_MS + chance.between(0, everyMs); at < healAt(plan); at += chance.between(0.3, 1.7) * everyMs) {
    const target = chance.happens(0.6) ? LEADER : chance.integer(0, 9);
    faults.push({ at: Math.round(at), name, target, forMs: Math.round(chance.tailed(chance.pick(durations))) });
  }
  return faults;
}

function drawRestores(plan: Plan): Fault[] {
  const chance = new Chance(plan.seed, "restores");
  if (!chance.happens(RESTORES)) return drawMistakes(plan);
  return Array.from({ length: chance.integer(1, 2) }, () => ({
    at: Math.round(chance.between(QUIET_MS * 3, healAt(plan))),
    name: "restoreBackup",
    target: chance.integer(0, 3),
    forMs: Math.round(chance.tailed(2_000)),
  }));
}

/** An old copy in the members for a while, by mistake: never the newest, which may lack nothing that matters. */
function drawMistakes(plan: Plan): Fault[] {
  const chance = new Chance(plan.seed, "mistakes");
  if (!chance.happens(MISTAKES)) return [];
  const at = Math.round(chance.between(QUIET_MS * 3, healAt(plan) - LONGEST_MISTAKE_MS));
  return [{ at, name: "mistakeBackup", target: chance.integer(1, 2), forMs: Math.round(chance.between(2_000, LONGEST_MISTAKE_MS)) }];
}

function drawActions(plan: Plan): Action[] {
  const chance = new Chance(plan.seed, "actions");
  const actions: Action[] = [];
  for (let at = QUIET_MS; at < endAt(plan) - LAST_KILL_MS; at += chance.between(1_000, 15_000)) {
    const name = chance.pick(["kill", "kill", "killNext", "reconcile", "reconcileAll"] as const);
    actions.push({ at: Math.round(at), framework: chance.integer(0, plan.frameworks.length - 1), name });
  }
  return actions;
}

function drawMeddling(plan: Plan): Action[] {
  const chance = new Chance(plan.seed, "meddling");
  const actions: Action[] = [];
  if (plan.frameworks.length < 2) return actions;
  for (let at = QUIET_MS; at < endAt(plan); at += chance.between(5_000, 40_000)) {
    actions.push({ at: Math.round(at), framework: chance.integer(0, plan.frameworks.length - 1), name: chance.pick(meddlingNames) });
  }
  return actions;
}

/** Each by a chance of its own, where there are executors. */
function drawDealings(plan: Plan, name: DealingName): Action[] {
  const chance = new Chance(plan.seed, `dealing/${name}`);
  const actions: Action[] = [];
  for (const [framework, { inExecutors, grouped }] of plan.frameworks.entries()) {
    if (inExecutors === undefined && grouped === undefined) continue;
    for (let at = QUIET_MS; at < endAt(plan) - LAST_KILL_MS; at += chance.between(10_000, 90_000)) actions.push({ at: Math.round(at), framework, name });
  }
  return actions;
}
