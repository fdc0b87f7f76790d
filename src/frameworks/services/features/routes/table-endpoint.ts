/** The endpoint from which ingresses read the routing table. */
import { OLD_INGRESS_ERROR } from "../../../../core/model/releases.ts";
import { MAX_FAILURE_LENGTH } from "../../../../core/model/problems/telemetry.ts";
import { isIp } from "../../../../core/model/network/host-port.ts";
import { type ApiRequest, type ApiResponse, MesarchError } from "../../../../sdk/index.ts";
import { Field, type Fields } from "../../../common/documents/field.ts";
import { parseDocumentInSteps } from "../../../common/documents/parse.ts";
import { json } from "../../../common/routes.ts";
import { CLIENT_HEADER } from "../../../common/service-access.ts";
import { inTurns } from "../../../common/turns.ts";
import { BITMAP_DIGITS } from "../../../routing/draining.ts";
import { type FeedPosition, type FeedRequest, MAX_REPORTED } from "../../../routing/feed.ts";
import { INGRESS_PRINCIPAL, type KeptSummary, type WaitingOwner } from "../../../routing/table.ts";
import { PORT_RANGE } from "../../definitions/read-values.ts";
import { pollRoutingTable } from "./ingress-polls.ts";
import { type ApiContext, isAdmin } from "../../api/access.ts";
import { pollWhileActive } from "../../api/long-poll.ts";

const REVISION = { max: Number.MAX_SAFE_INTEGER } as const;

export async function routingTable({ services }: ApiContext, { user, headers, query, signal }: ApiRequest): Promise<ApiResponse> {
  const isOpenCluster = user.principal === "" && (await isAdmin(user));
  const isIngress = user.principal === INGRESS_PRINCIPAL || isOpenCluster;
  if (headers[CLIENT_HEADER] === undefined || !isIngress) {
    throw new MesarchError("refused", `only principal '${INGRESS_PRINCIPAL}' may read the routing table, because it contains private keys`, {
      remedy: "Give the ingress an identity of that principal. To see the routes, run mesarch route list.",
    });
  }
  const document = await inTurns(parseDocumentInSteps(new TextEncoder().encode(query.get("request") ?? "{}")));
  const request = new Field(document).object(readRequest);
  if (!new Field(document).has("knowsPassthrough")) throw new MesarchError("refused", OLD_INGRESS_ERROR);
  const page = await pollWhileActive(services, signal, (machine, ended) => pollRoutingTable(machine, request, ended));
  return json(page, 200, { "cache-control": "no-store" });
}

function readRequest(fields: Fields): FeedRequest {
  const list = (name: string): Field[] => fields.get(name)?.list(MAX_REPORTED) ?? [];
  const host = fields.require("host").string(255);
  if (!isIp(host) && !/^[\w.-]+$/.test(host)) fields.require("host").refuse("is neither a host name nor an address", "Correct it.");
  return {
    id: fields.require("id").string(64),
    host,
    httpPort: fields.get("httpPort")?.integer(PORT_RANGE),
    httpsPort: fields.get("httpsPort")?.integer(PORT_RANGE),
    tracesRequests: fields.get("tracesRequests")?.boolean(),
    haproxyVersion: fields.get("haproxyVersion")?.string(16),
    telemetryFailure: fields.get("telemetryFailure")?.string(MAX_FAILURE_LENGTH),
    failedPorts: list("failedPorts").map((port) => port.integer(PORT_RANGE)),
    draining: list("draining").map((id) => id.string(64)),
    unreached: list("unreached").map((id) => id.string(64)),
    drainingBits: fields.get("drainingBits")?.string(BITMAP_DIGITS),
    waiting: list("waiting").map((each) => each.object(readWaiting)),
    kept: fields.get("kept")?.object(readKept),
    keptBackends: list("keptBackends").map((id) => id.string(64)),
    received: fields.get("received")?.object(readPosition),
    saved: fields.get("saved")?.object(readPosition),
    applied: fields.get("applied")?.object(readPosition),
  };
}

function readWaiting(fields: Fields): WaitingOwner {
  const names = fields.require("names").list(MAX_REPORTED);
  return {
    owner: fields.require("owner").string(64),
    // A newer ingress may have other reasons.
    reason: fields.require("reason").string(64) === "old_workers" ? "old_workers" : "reload_rate",
    names: names.map((each) => each.string(64)),
  };
}

function readKept(fields: Fields): KeptSummary {
  const examples = fields.require("examples").list(MAX_REPORTED);
  return {
    routes: fields.require("routes").integer(REVISION),
    certificates: fields.require("certificates").integer(REVISION),
    examples: examples.map((each) => each.string(512)),
  };
}

function readPosition(fields: Fields): FeedPosition {
  return {
    feed: fields.require("feed").string(64),
    revision: fields.require("revision").integer(REVISION),
    snapshotRevision: fields.require("snapshotRevision").integer(REVISION),
  };
}
