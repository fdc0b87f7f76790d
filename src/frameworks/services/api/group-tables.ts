/** The endpoint from which agents read the tables of stable addresses. Only agents reach it; see `AgentEndpoint`. */
import type { TablesRequest } from "../../../core/model/group-table.ts";
import { type ApiRequest, type ApiResponse, MesarchError } from "../../../sdk/index.ts";
import { Field, type Fields } from "../../common/documents/field.ts";
import { parseDocumentInSteps } from "../../common/documents/parse.ts";
import { runToEnd } from "../../common/steps.ts";
import type { Services } from "../services.ts";

const MAX_TABLES = 1_024;
const MAX_BODY_BYTES = 256 * 1024;

/** `active` is undefined until this instance knows the states of all instances, so that no table is empty for lack of knowledge. */
export async function groupTables(active: Services | undefined, { method, user, body, signal }: ApiRequest): Promise<ApiResponse> {
  if (method !== "POST" || body.length > MAX_BODY_BYTES) throw new MesarchError("invalid", `send a POST of at most ${MAX_BODY_BYTES} bytes`);
  if (active === undefined || active.isCutOff) throw notActive();
  const { agentId, tables } = new Field(runToEnd(parseDocumentInSteps(body))).object(readRequest);
  const ended = AbortSignal.any([active.signal, signal]);
  const response = await active.tables.poll(JSON.stringify([user.principal, agentId]), tables, ended, agentId);
  // An instance without a master may have been replaced, and its tables would undo the changes of its successor.
  if (ended.aborted || active.isCutOff) throw notActive();
  return { status: 200, body: response };
}

export function notActive(): MesarchError {
  return new MesarchError("unavailable", "this instance of the framework is not known to be active");
}

function readRequest(fields: Fields): TablesRequest {
  const readTable = (table: Fields): TablesRequest["tables"][number] => ({
    domain: table.require("domain").string(253),
    revision: table.get("revision")?.string(64),
  });
  const tables = fields.get("tables")?.list(MAX_TABLES) ?? [];
  return { agentId: fields.require("agentId").string(255), tables: tables.map((table) => table.object(readTable)) };
}
