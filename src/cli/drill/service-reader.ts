/** Reads the services for a drill. */
import type { ServiceView } from "../../frameworks/services/views.ts";
import type { ApiClient } from "../../sdk/delegation/api-client.ts";
import type { OperatorClient } from "../../sdk/operator/operator.ts";
import { toMesarchError } from "../../util/base/errors.ts";

export type ServicesApi = Pick<ApiClient, "call">;

export async function readServices(api: ServicesApi, signal: AbortSignal): Promise<ServiceView[]> {
  return (await api.call({ path: "/mesarch/v1/services", signal })).body as ServiceView[];
}

/** Returns why the services cannot be compared, or undefined if they can. */
export async function reasonToSkip(
  operator: Pick<OperatorClient, "findFramework">,
  api: ServicesApi,
  signal: AbortSignal,
): Promise<string | undefined> {
  try {
    if (!(await operator.findFramework("services", { signal })).isConnected) return "the services framework is not connected";
    return (await readServices(api, signal)).length === 0 ? "there is no service that you may view" : undefined;
  } catch (error) {
    signal.throwIfAborted();
    const { code, message } = toMesarchError(error);
    return code === "not_found" ? "the cluster has no services framework" : message;
  }
}
