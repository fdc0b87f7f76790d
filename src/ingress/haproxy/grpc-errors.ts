/**
 * The part of HAProxy's configuration that counts failed gRPC calls, whose HTTP status is 200.
 *
 * A call that fails before its first message usually has its status in the headers. No rule of HAProxy can read a status in trailers.
 * The count uses the stick counter of the keep-alive lanes, which the routes to HTTP/2 do not enter.
 */
import { GRPC_ERRORS_TABLE } from "./names.ts";

/** The statuses that OpenTelemetry treats as errors of a server. The others blame the request. */
const SERVER_FAULTS = { UNKNOWN: 2, DEADLINE_EXCEEDED: 4, UNIMPLEMENTED: 12, INTERNAL: 13, UNAVAILABLE: 14, DATA_LOSS: 15 };

export const IS_H2C = "{ var(txn.h2c) -m found }";

const IS_SERVER_FAULT = `{ status 200 } { res.fhdr(grpc-status) -m str ${Object.values(SERVER_FAULTS).join(" ")} }`;

export const GRPC_ERROR_RULE = `http-response track-sc2 srv_name,field(1,_) table ${GRPC_ERRORS_TABLE} if ${IS_H2C} ${IS_SERVER_FAULT}`;

/** An entry outlasts the longest interval between two reports. */
export const GRPC_ERRORS_SECTION = `
backend ${GRPC_ERRORS_TABLE}
  stick-table type string len 40 size 8192 expire 15m store http_req_cnt`;
