/** The endpoint from which agents read the network policies of their tasks. Only agents reach it; see `AgentEndpoint`. */
import type { PoliciesRequest } from "../../../core/model/network-policy.ts";
import { type ApiRequest, type ApiResponse, MesarchError } from "../../../sdk/index.ts";
import { Field, type Fields } from "../../common/documents/field.ts";
import { parseDocumentInSteps } from "../../common/documents/parse.ts";
import { runToEnd } from "../../common/steps.ts";
import type { Services } from "../services.ts";
import { notActive } from "./group-tables.ts";

const MAX_BODY_BYTES = 4 * 1024;

export async function policiesForAgent(active: Services | undefined, { method, body, signal }: ApiRequest): Promise<ApiResponse> {
  if (method !== "POST" || body.length > MAX_BODY_BYTES) throw new MesarchError("invalid", `send a POST of at most ${MAX_BODY_BYTES} bytes`);
  if (active === undefined || active.isCutOff) throw notActive();
  const request = new Field(runToEnd(parseDocumentInSteps(body))).object(readRequest);
  const ended = AbortSignal.any([active.signal, signal]);
  const response = await active.policies.poll(request, ended);
  // An instance without a master may have been replaced, and its policies would undo the changes of its successor.
  if (ended.aborted || active.isCutOff) throw notActive();
  return { status: 200, body: JSON.stringify(response) };
}

function readRequest(fields: Fields): PoliciesRequest {
  return { agentId: fields.require("agentId").string(255), revision: fields.get("revision")?.string(64) };
}
