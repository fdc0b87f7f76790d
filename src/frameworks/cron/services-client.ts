/** Reads the secrets and the search domain of a job from the services framework. Cron stores neither. */
import { ApiClient, MesarchError, type OperatorClient } from "../../sdk/index.ts";
import { toMesarchError } from "../../util/base/errors.ts";
import { type AccessRequest, CLIENT_HEADER, SERVICE_ACCESS_PATH, type ServiceAccess } from "../common/service-access.ts";

/** It never rejects. An error with the code "invalid" is about the job, and any other is about the services framework. */
export type ReadAccess = (request: AccessRequest) => Promise<ServiceAccess | MesarchError>;

/** Shorter than a client's wait for `apply`, which makes this request too. */
const TIMEOUT_MS = 5_000;

export function accessReader(operator: OperatorClient, identity: string | undefined): ReadAccess {
  const services = new ApiClient({ name: "services", operator, identity, timeoutMs: TIMEOUT_MS });
  const headers = { [CLIENT_HEADER]: "cron" };
  return async (request) => {
    try {
      const call = { method: "POST", path: SERVICE_ACCESS_PATH, headers, body: request, isIdempotent: true, reusesConnection: true };
      const { body } = await services.call(call);
      return body as ServiceAccess;
    } catch (cause) {
      return toMesarchError(cause);
    }
  };
}
