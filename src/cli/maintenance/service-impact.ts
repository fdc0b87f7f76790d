/** Finds the services that would fall below their minimum capacity without some agents. */
import type { DrainImpact, DrainReport } from "../../frameworks/services/drain-views.ts";
import { MesarchError } from "../../util/base/errors.ts";
import type { Client } from "../client.ts";
import { frameworkApi } from "../framework-api.ts";

/** A framework that does not respond must not hold up an urgent drain for long. */
const TIMEOUT_MS = 5_000;

export interface ServiceImpact extends DrainReport {
  /** Why the services could not be checked. */
  readonly failure?: string;
}

/** @param hasTime whether services have time to start replacements. Those that are known to have room for them are then left out. */
export async function serviceImpact(client: Client, agentIds: readonly string[], hasTime: boolean): Promise<ServiceImpact> {
  try {
    if (agentIds.length === 0 || !(await hasServicesFramework(client))) return { services: [] };
    const api = frameworkApi({ ...client, config: { ...client.config, timeout: Math.min(client.config.timeout, TIMEOUT_MS) } }, "services");
    const query = agentIds.map((id) => `agent=${encodeURIComponent(id)}`).join("&");
    const { body } = await api.call({ path: `/mesarch/v1/drain-impact?${query}` });
    const { services } = body as DrainReport;
    return { services: hasTime ? services.filter(({ hasRoom }) => hasRoom !== true) : services };
  } catch (error) {
    return { services: [], failure: (error as Error).message };
  }
}

/** Prints the services below the heading, or why they are unknown. Returns whether it printed anything. */
export function reportImpact({ note }: Client, { services, failure }: ServiceImpact, heading: string): boolean {
  if (failure !== undefined) note(`warning: cannot check the capacity of services: ${failure}`);
  if (services.length > 0) note([heading, ...services.map(({ message }) => `  ${message}`)].join("\n"));
  return failure !== undefined || services.length > 0;
}

export function isImmovable({ cause }: DrainImpact): boolean {
  return cause === "volumes" || cause === "constraint";
}

async function hasServicesFramework({ operator }: Client): Promise<boolean> {
  try {
    await operator.findFramework("services");
    return true;
  } catch (error) {
    if (error instanceof MesarchError && error.code === "not_found") return false;
    throw error;
  }
}
