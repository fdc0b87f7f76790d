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
    const [first] = await readServices(api, signal);
    if (first === undefined) return "there is no service that you may view";
    return first.health === undefined ? "the services framework is of release 0.2.0" : undefined;
  } catch (error) {
    signal.throwIfAborted();
    const { code, message } = toMesarchError(error);
    // Masters from before the built-in frameworks reject the lookup as invalid.
    return code === "not_found" || code === "invalid" ? "the cluster has no services framework" : message;
  }
}
