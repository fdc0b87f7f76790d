/** The client with which `mesarch service` and `mesarch cron` call their framework. */
import { messagesForOutput } from "../core/model/redaction/output.ts";
import { type ApiCall, ApiClient, type ApiReply } from "../sdk/delegation/api-client.ts";
import { traceOfEnvironment } from "../sdk/tracing.ts";
import type { Client } from "./client.ts";
import { userIdentity } from "./security/user-identity.ts";

/** The messages that earlier releases wrote, or have stored, can quote the query of a health check. */
class RedactingClient extends ApiClient {
  override async call(call: ApiCall): Promise<ApiReply> {
    const reply = await super.call(call);
    return { ...reply, body: messagesForOutput(reply.body) };
  }
}

export function frameworkApi({ operator, config, bearer, io }: Client, name: "services" | "cron"): ApiClient {
  return new RedactingClient({
    name,
    operator,
    ...(bearer ? { bearer } : { identity: userIdentity(config.identity, io.env) }),
    timeoutMs: config.timeout,
    trace: traceOfEnvironment(io.env),
  });
}
