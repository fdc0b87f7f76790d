/** The endpoint from which agents read the network policies of their tasks. Only agents reach it; see `AgentEndpoint`. */
import type { PoliciesRequest } from "../../../../core/model/network/network-policy.ts";
import type { ApiRequest, ApiResponse } from "../../../../sdk/index.ts";
import type { Fields } from "../../../common/documents/field.ts";
import { policyFeedOf } from "./policy-feed.ts";
import type { Services } from "../../services.ts";
import { pollWhileActive, readAgentPoll } from "../../api/long-poll.ts";

const MAX_BODY_BYTES = 4 * 1024;

export async function policiesForAgent(active: Services | undefined, request: ApiRequest): Promise<ApiResponse> {
  const known = readAgentPoll(active, request, MAX_BODY_BYTES, readRequest);
  const response = await pollWhileActive(active, request.signal, (machine, ended) => policyFeedOf(machine).poll(known, ended));
  return { status: 200, body: JSON.stringify(response) };
}

function readRequest(fields: Fields): PoliciesRequest {
  return { agentId: fields.require("agentId").string(255), revision: fields.get("revision")?.string(64) };
}
