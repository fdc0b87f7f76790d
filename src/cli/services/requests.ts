/** Requests to the services framework. */
import type { ServiceDetails } from "../../frameworks/services/api/native.ts";
import type { ApiCall } from "../../sdk/delegation/api-client.ts";
import type { Client } from "../client.ts";
import { UsageError } from "../config/usage-error.ts";
import { frameworkApi } from "../framework-api.ts";

export const API = "/mesarch/v1";

export async function call(client: Client, request: ApiCall): Promise<unknown> {
  return (await frameworkApi(client, "services").call(request)).body;
}

export async function details(client: Client, id: string): Promise<ServiceDetails> {
  return (await call(client, { path: pathOf("services", id) })) as ServiceDetails;
}

/** Where `lastOutput` reads. With a deploy token, the framework passes on the end of a task's output. */
export function outputSource(client: Client): Pick<Client["operator"], "logs"> {
  if (client.bearer === undefined) return client.operator;
  return {
    async *logs(taskId, { stream = "stdout" } = {}) {
      const text = (await call(client, { path: `${pathOf("output", taskId)}?stream=${stream}` })) as string;
      yield { data: Buffer.from(text), offset: 0, rotated: false };
      return undefined;
    },
  };
}

/** An id that names the root is refused, because an unset variable must not remove every service. */
export function pathOf(endpoint: string, id: string): string {
  const segments = id
    .trim()
    .split("/")
    .filter((segment) => segment !== "");
  if (segments.length === 0 || segments.some((segment) => segment === "." || segment === ".."))
    throw new UsageError(`"${id}" is not a name (was a variable not set?)`);
  return `${API}/${endpoint}/${segments.map((segment) => encodeURIComponent(segment)).join("/")}`;
}
