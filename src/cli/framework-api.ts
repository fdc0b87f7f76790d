/** The client with which `mesarch service` and `mesarch cron` call their framework. */
import { ApiClient } from "../sdk/delegation/api-client.ts";
import { traceOfEnvironment } from "../sdk/tracing.ts";
import type { Client } from "./client.ts";
import { userIdentity } from "./security/user-identity.ts";

export function frameworkApi({ operator, config, bearer, io }: Client, name: "services" | "cron"): ApiClient {
  return new ApiClient({
    name,
    operator,
    ...(bearer ? { bearer } : { identity: userIdentity(config.identity, io.env) }),
    timeoutMs: config.timeout,
    trace: traceOfEnvironment(io.env),
  });
}
