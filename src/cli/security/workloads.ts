/** Lists the services and jobs that a revocation or a transfer concerns. */
import { type Author, personOf } from "../../core/model/access/holder.ts";
import { labelOf, STARTED_BY_LABEL } from "../../core/model/labels.ts";
import type { JobView } from "../../frameworks/cron/machine/views.ts";
import { ONE_OFF_MARK, parseOneOffTaskId } from "../../frameworks/services/machine/instances/task-ids.ts";
import type { ServiceView } from "../../frameworks/services/views.ts";
import { isTerminal } from "../../sdk/tasks/tasks.ts";
import { toMesarchError } from "../../util/base/errors.ts";
import type { Client } from "../client.ts";
import { frameworkApi } from "../framework-api.ts";

export interface Workloads {
  readonly services: readonly ServiceView[];
  readonly jobs: readonly JobView[];
  /** Why a framework's part of the list is missing. */
  readonly errors: readonly string[];
}

/** A framework that does not respond must not hold up a revocation for long. */
const TIMEOUT_MS = 10_000;

/** A cluster without one of the frameworks has none of its workloads. */
export async function listWorkloads(client: Client): Promise<Workloads> {
  const errors: string[] = [];
  const timeout = Math.min(client.config.timeout, TIMEOUT_MS);
  const read = async <T>(name: "services" | "cron", path: string): Promise<T[]> => {
    try {
      await client.operator.findFramework(name, { allowStale: true, timeoutMs: timeout });
      return (await frameworkApi({ ...client, config: { ...client.config, timeout } }, name).call({ path })).body as T[];
    } catch (error) {
      const { code, message } = toMesarchError(error);
      if (code !== "not_found") errors.push(`the ${name} framework did not answer: ${message}`);
      return [];
    }
  };
  const [services, jobs] = await Promise.all([read<ServiceView>("services", "/mesarch/v1/services"), read<JobView>("cron", "/mesarch/v1/jobs")]);
  return { services: services.filter(({ status }) => status !== "removing"), jobs, errors };
}

/** A definition of an earlier release has no author, so it counts for its owner. */
export function changedLastBy({ services, jobs, errors }: Workloads, person: string): Workloads {
  const isPerson = (author: Author | undefined): boolean =>
    author !== undefined && personOf({ ...author, principal: author.principal.replace(/^deployer:/, "") }) === person;
  return {
    services: services.filter(({ owner, appliedBy = owner, changedBy }) => isPerson(appliedBy) || isPerson(changedBy)),
    jobs: jobs.filter(({ owner, appliedBy = owner }) => isPerson(appliedBy)),
    errors,
  };
}

export interface OneOffTask {
  readonly taskId: string;
  readonly launchId: string;
}

/** Lists the one-off commands that the person has started, or that belong to `services`. The masters know them also while the framework is down. */
export async function listOneOffs({ operator }: Client, person: string, services: readonly ServiceView[]): Promise<OneOffTask[]> {
  const framework = await operator.findFramework("services").catch((error: unknown) => {
    if (toMesarchError(error).code !== "not_found") throw error;
  });
  if (framework === undefined) return [];
  const serviceIds = new Set(services.map(({ id }) => id));
  const tasks = (await Array.fromAsync(operator.searchTasks({ search: ONE_OFF_MARK }))).flat();
  return tasks.flatMap(({ record, shownState }) => {
    const taskId = record?.info?.taskId?.value ?? "";
    const serviceId = parseOneOffTaskId(taskId);
    if (record?.frameworkId !== framework.frameworkId || serviceId === undefined || isTerminal(shownState)) return [];
    return labelOf(record.info, STARTED_BY_LABEL) === person || serviceIds.has(serviceId) ? { taskId, launchId: record.launchId } : [];
  });
}

export function ownedBy({ services, jobs, errors }: Workloads, principal: string): Workloads {
  const isOwned = ({ owner }: ServiceView | JobView): boolean => owner.principal === principal;
  return { services: services.filter(isOwned), jobs: jobs.filter(isOwned), errors };
}

export function workloadNames({ services, jobs }: Workloads): string[] {
  return [...services.map(({ id }) => `service ${id}`), ...jobs.map(({ name }) => `job ${name}`)];
}
