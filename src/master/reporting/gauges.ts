/**
 * The present state of a master as metrics: read when they are collected, so that nothing is paid in between. What is
 * the cluster's is told by the leader alone, so that sums over masters are right.
 */
import { verdicts } from "../../core/model/drill-report.ts";
import { type Problem, problemSeries } from "../../core/model/problems/problem.ts";
import { latestReport } from "../../core/registry/drill-reports.ts";
import { shownStates } from "../../core/registry/task-view.ts";
import { stateName } from "../../core/model/task-state.ts";
import { type Instruments, taskStates } from "../../telemetry/metrics/instruments.ts";
import type { Follower } from "../standby/follower.ts";
import type { LeaderLoop } from "../leading/leader-loop.ts";
import { type MasterCondition, masterReadiness } from "./readiness.ts";

export interface GaugeSources {
  readonly follower: Follower;
  readonly leadership: () => LeaderLoop | undefined;
  /** Last revision the leader says it wrote; undefined while none is heard. */
  readonly leaderRevision: () => number | undefined;
  readonly condition: () => MasterCondition;
  /** Empty unless this master leads. */
  readonly problems: () => readonly Problem[];
}

/** Returns what ends it. */
export function observeMaster(instruments: Instruments, { follower, leadership, leaderRevision, condition, problems }: GaugeSources): () => void {
  const ends = [
    instruments.leaderStatus.observe((report) => report(leadership() === undefined ? 0 : 1)),
    instruments.leaderAvailable.observe((report) => report(masterReadiness(condition()).checks.some(({ problem }) => problem !== undefined) ? 0 : 1)),
    instruments.epoch.observe((report) => {
      const epoch = leadership()?.epoch ?? follower.tables.head?.epoch;
      if (epoch !== undefined) report(epoch.revision);
    }),
    instruments.standbyLag.observe((report) => {
      const revision = leadership() === undefined ? leaderRevision() : undefined;
      // The leader's word may be older than what was folded since.
      if (revision !== undefined) report(Math.max(0, revision - follower.revision));
    }),
    instruments.mailboxDepth.observe((report) => {
      const loop = leadership();
      if (loop !== undefined) report(loop.mailboxDepth);
    }),
    instruments.offersOutstanding.observe((report) => {
      const loop = leadership();
      if (loop !== undefined) report(loop.machine.state.offers.size);
    }),
    instruments.problems.observe((report) => {
      for (const series of problemSeries(problems())) report(1, series);
    }),
    instruments.drillTime.observe((report) => {
      const tables = leadership()?.machine.state.tables;
      const latest = tables && latestReport(tables);
      if (latest === undefined) return;
      // A start that is not a date counts as very old.
      const seconds = Math.max(1, Date.parse(latest.started_at) / 1_000 || 1);
      for (const verdict of verdicts) report(verdict === latest.verdict ? seconds : 0, { verdict });
    }),
    ...observeCluster(instruments, leadership),
    ...observeStores(instruments, leadership),
  ];
  return () => ends.forEach((end) => end());
}

function observeCluster(instruments: Instruments, leadership: () => LeaderLoop | undefined): (() => void)[] {
  return [
    instruments.agents.observe((report) => {
      const state = leadership()?.machine.state;
      if (state === undefined) return;
      const { tables, agents } = state;
      // Anybody may greet by any name: members only.
      let unconfirmed = 0;
      for (const id of agents.claimed) if (!agents.confirmed.has(id) && tables.agents.get(id)?.standing?.$case === "in") unconfirmed += 1;
      report(agents.confirmed.size, { state: "confirmed" });
      report(unconfirmed, { state: "unconfirmed" });
      report(tables.agentsIn - agents.confirmed.size - unconfirmed, { state: "disconnected" });
      report(tables.agents.standings.get("unreachableAt") ?? 0, { state: "unreachable" });
    }),
    instruments.silentHosts.observe((report) => {
      const state = leadership()?.machine.state;
      if (state !== undefined) report(state.hosts.silences.size);
    }),
    instruments.quotaRoles.observe((report) => {
      const tables = leadership()?.machine.state.tables;
      if (tables === undefined) return;
      const counts = { at_limit: 0, below_guarantee: 0, within: 0 };
      for (const [role, { guarantees, limits }] of tables.quota.byRole) {
        const consumed = (name: string): number => tables.consumption.of(role).get(name) ?? 0;
        // A limit of 0 forbids a resource. It is not a limit that the role runs into.
        if (limits.entries().some(([name, limit]) => limit > 0 && consumed(name) >= limit)) counts.at_limit += 1;
        else if (guarantees.entries().some(([name, guarantee]) => consumed(name) < guarantee)) counts.below_guarantee += 1;
        else counts.within += 1;
      }
      for (const state of ["at_limit", "below_guarantee", "within"] as const) report(counts[state], { state });
    }),
    instruments.machines.observe((report) => {
      const schedule = leadership()?.machine.state.tables.maintenance.schedule;
      if (schedule === undefined) return;
      report(schedule.size - schedule.downCount, { state: "scheduled" });
      report(schedule.downCount, { state: "down" });
    }),
    instruments.drains.observe((report) => {
      const drains = leadership()?.machine.state.tables.agents.drains;
      if (drains === undefined) return;
      for (const state of ["waiting", "killing", "drained"] as const) report(drains.get(state) ?? 0, { state });
    }),
    instruments.tasks.observe((report) => {
      const tables = leadership()?.machine.state.tables;
      if (tables === undefined) return;
      // None is told as well: what is not told keeps its last value where it was sent to.
      const shown = new Map([...shownStates(tables)].map(([state, count]) => [stateName(state), count]));
      for (const state of taskStates) report(shown.get(state) ?? 0, { state });
    }),
    instruments.operationsPending.observe((report) => {
      const tables = leadership()?.machine.state.tables;
      if (tables !== undefined) report([...tables.operations.pending()].length);
    }),
    instruments.frameworks.observe((report) => {
      const state = leadership()?.machine.state;
      if (state === undefined) return;
      const connected = state.subscriptions.byFramework.size;
      report(connected, { state: "connected" });
      report(state.tables.frameworks.present.size - connected, { state: "disconnected" });
    }),
  ];
}

function observeStores(instruments: Instruments, leadership: () => LeaderLoop | undefined): (() => void)[] {
  const observe = (name: "stores" | "storesSize" | "standbyInstances", value: (state: LeaderLoop["machine"]["state"]) => number): (() => void) =>
    instruments[name].observe((report) => {
      const state = leadership()?.machine.state;
      if (state !== undefined) report(value(state));
    });
  return [
    observe("stores", ({ tables }) => tables.stores.size),
    observe("storesSize", ({ tables }) => tables.storeEntries.totalBytes),
    observe("standbyInstances", ({ instances }) => instances.standbys.size),
  ];
}
