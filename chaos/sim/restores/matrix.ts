/**
 * The restore matrix: plans with one command and one restore of etcd. Each command meets each backup, once with all hosts in contact,
 * and once with each host silent.
 *
 *   seconds    31         44.5    45       46         57            58        80
 *              command    command  backup  command    a host is     restore   it is back
 *   backup is  after      during           before     cut off
 */
import type { HistoryEvent } from "../../history/event.ts";
import type { Fault, Plan } from "../plan.ts";
import { byTime } from "../timing.ts";
import { BACKUP_EVERY_MS } from "../world/store.ts";
import { SCENES } from "./scenes.ts";

const BACKUP_AT = 3 * BACKUP_EVERY_MS;
const COMMAND_TIMES = { before: BACKUP_AT + 1_000, during: BACKUP_AT - 500, after: BACKUP_AT - 14_000 };
/** It precedes the next backup. */
const RESTORE: Fault = { at: BACKUP_AT + 13_000, name: "restoreBackup", target: 0, forMs: 2_000 };
const SILENCE = { at: RESTORE.at - 1_000, name: "cutAgentFromAll", forMs: 23_000 } as const;
/** A command is stored within this time, if no fault delays it. */
const STORED_WITHIN_MS = 100;

const CLUSTER: Omit<Plan, "seed"> = {
  durationMs: 4 * (SILENCE.at + SILENCE.forMs),
  masters: 1,
  told: 1,
  agents: 3,
  frameworks: [],
  latencyMs: 0.2,
  storeMs: 8,
  syncMs: 2,
  abandonedLands: 0,
  agentPingTimeoutMs: 75_000,
  offerTimeoutMs: 0,
  heartbeatMs: 1_000,
  hostChecks: true,
  faults: [],
  actions: [],
  orders: [],
  builtIn: { volumeRetentionMs: 86_400_000, commands: [] },
};

const SILENT_HOSTS = [undefined, ...Array.from({ length: CLUSTER.agents }, (_, index) => index)];
const CELLS = SCENES.flatMap((scene) =>
  Object.entries(COMMAND_TIMES).flatMap(([backup, at]) => SILENT_HOSTS.map((silent) => ({ scene, backup, at, silent }))),
);

export const RESTORE_PLANS: number = CELLS.length;

/** Any `RESTORE_PLANS` consecutive seeds cover the matrix. Further ones repeat it with other random choices. */
export function restorePlan(seed: number): Plan {
  const { scene, backup, at, silent } = CELLS[seed % CELLS.length]!;
  const plan = scene.addTo({ seed, ...CLUSTER }, at);
  const silence = silent === undefined ? [] : [{ ...SILENCE, target: silent }];
  return {
    ...plan,
    title: `${scene.title}, backup ${backup} it, ${silent === undefined ? "no host" : `a${silent + 1}`} silent`,
    ...(!scene.isRepetition && { storesAt: at }),
    faults: byTime([...plan.faults, ...silence, RESTORE]),
  };
}

/** A plan whose command was refused, or found nothing to act on, would pass without testing anything. */
export function unstoredCommand({ storesAt, builtIn, orders }: Plan, history: readonly HistoryEvent[]): string[] {
  if (storesAt === undefined) return [];
  const events = history.filter(({ t }) => t >= storesAt && t <= storesAt + STORED_WITHIN_MS);
  // Copies cause commits all the time, so there the framework's response counts.
  const needsResponse = builtIn?.copies !== undefined && orders.length === 0;
  const isStored = events.some(({ op, actor }) => (needsResponse ? op === "mark" && actor === "framework/services" : op === "commit"));
  return isStored ? [] : [`the command at ${storesAt} ms stored nothing`];
}
