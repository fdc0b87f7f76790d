/** The endpoint from which agents read the tables of stable addresses. Only agents reach it; see `AgentEndpoint`. */
import type { TablesRequest } from "../../../../core/model/network/group-table.ts";
import type { ApiRequest, ApiResponse } from "../../../../sdk/index.ts";
import type { Fields } from "../../../common/documents/field.ts";
import type { Services } from "../../services.ts";
import { tableFeedOf } from "./table-feed.ts";
import { pollWhileActive, readAgentPoll } from "../../api/long-poll.ts";

const MAX_TABLES = 1_024;
const MAX_BODY_BYTES = 256 * 1024;

export async function groupTables(active: Services | undefined, request: ApiRequest): Promise<ApiResponse> {
  const { agentId, tables } = readAgentPoll(active, request, MAX_BODY_BYTES, readRequest);
  const followerId = JSON.stringify([request.user.principal, agentId]);
  const body = await pollWhileActive(active, request.signal, (machine, ended) => tableFeedOf(machine).poll(followerId, tables, ended, agentId));
  return { status: 200, body };
}

function readRequest(fields: Fields): TablesRequest {
  const readTable = (table: Fields): TablesRequest["tables"][number] => ({
    domain: table.require("domain").string(253),
    revision: table.get("revision")?.string(64),
  });
  const tables = fields.get("tables")?.list(MAX_TABLES) ?? [];
  return { agentId: fields.require("agentId").string(255), tables: tables.map((table) => table.object(readTable)) };
}
