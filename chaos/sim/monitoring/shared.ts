/** Functions for the workloads of both notifications and autoscaling. */
import type { Log } from "../../../src/frameworks/common/framework.ts";
import { acceptRestore } from "../../../src/frameworks/services/machine/tasks/restores.ts";
import { restoreView } from "../../../src/frameworks/services/features/routes/machine/leftovers.ts";
import type { Services } from "../../../src/frameworks/services/services.ts";
import { MesarchError, type Term } from "../../../src/sdk/index.ts";
import type { Instances } from "../built-in/instances.ts";
import type { SimCluster } from "../cluster.ts";

export const FORCE = { force: true, owner: { principal: "" } };

export function termName({ generation, number }: Pick<Term, "generation" | "number">): string {
  return `${generation}-${number}`;
}

/** The alerts and the autoscaler only log their errors, so this log records each unexpected warning as a failure of the run. */
export function complainingLog(framework: Instances<Services>, expected?: RegExp): Pick<Log, "warn"> {
  return {
    warn: (message, fields): void => {
      const error = fields?.["error"];
      // A framework that gives up its term refuses commands a moment before the term ends.
      const isEnding = error instanceof MesarchError && error.code === "unavailable";
      if (!isEnding && expected?.test(message) !== true) framework.complain(`${message}: ${String(error)}`);
    },
  };
}

/** Describes how a service differs from one that is deployed, and whose instances are exactly those that run. */
export function unmetOf({ queries }: Services, { running }: SimCluster, id: string): string[] {
  const view = queries.service(id);
  if (view === undefined) return [`${id} does not exist`];
  const { app, counts, deploymentId, health } = view;
  const processes = [...running.keys()].filter((task) => task.startsWith(`${id.slice(1)}.`));
  const isComplete = deploymentId === undefined && [counts.updated, processes.length, queries.instances(id).length].every((n) => n === app.instances);
  return isComplete ? [] : [`${id} has ${processes.length} processes and ${JSON.stringify(counts)}: ${health.reason}`];
}

/** Does what the manual leaves to the user after a restore, whose backup can have agents that no longer exist. */
export async function repairAfterRestore(services: Services, { plan }: SimCluster, id: string): Promise<void> {
  if (!plan.faults.some(({ name }) => name === "restoreBackup")) return;
  const { machine } = services;
  if (machine.read(restoreView).services.some((service) => service.id === id)) await machine.command(acceptRestore);
  const unreachable = services.queries.instances(id).find(({ phase }) => phase === "unreachable");
  if (unreachable !== undefined) await services.kill([unreachable.taskId]);
}
