/** `/quota`: GET lists the quotas, POST sets the quota of one role, and DELETE of `/quota/<role>` removes it. */
import { pools } from "../../../core/model/bounds/pools.ts";
import { type Call, Call_Type as CallType } from "../../../wire/gen/mesos/v1/master/master.ts";
import { QuotaRequest, QuotaStatus } from "../../../wire/gen/mesos/v1/quota/quota.ts";
import { encodeJson } from "../../../wire/json/index.ts";
import type { Exchange } from "../exchange.ts";
import { HttpError } from "../http-error.ts";
import type { MasterServices } from "../master-server.ts";
import { JSON_TYPE } from "../media-types.ts";
import { decodeMessage } from "../messages.ts";
import { sendJson } from "./json.ts";

export async function showQuotas(exchange: Exchange, { mesosOperator }: MasterServices): Promise<void> {
  const status: QuotaStatus = { infos: [], configs: [] };
  for await (const rows of await mesosOperator.rows({ about: "quotas" }, exchange.caller)) {
    for (const row of rows) {
      if (row.list === "quotaInfos") status.infos.push(row.value);
      else if (row.list === "quotaConfigs") status.configs.push(row.value);
    }
  }
  sendJson(exchange, encodeJson(QuotaStatus, status));
}

/** Translates a POST or a DELETE. */
export async function quotaCall(exchange: Exchange): Promise<Call> {
  if (exchange.method === "POST") {
    const quotaRequest = await decodeMessage(exchange, QuotaRequest, JSON_TYPE, await exchange.body(pools.smallRequestBytes));
    return { type: CallType.SET_QUOTA, setQuota: { quotaRequest } };
  }
  if (exchange.rest === "") throw new HttpError(400, "Expecting /quota/ROLE");
  return { type: CallType.REMOVE_QUOTA, removeQuota: { role: exchange.rest } };
}
