/** Reads the body of an ingress's poll for questions. It can be large, so it does not go through the reader of definitions. */
import { isRequestId } from "../../../../core/model/drill-application.ts";
import { type Check, isBoolean, isNumber, isString, listOf, objectWith, optional } from "../../../../core/model/shape-checks.ts";
import { type ApiRequest, MesarchError } from "../../../../sdk/index.ts";
import { type InquiryPoll, MAX_LISTED, MAX_QUESTIONS } from "../../../routing/failed-requests.ts";

const isText = optional(isString);
const isTime: Check = (value) => isNumber(value) && !Number.isNaN(new Date(value as number).getTime());
const atMost =
  (length: number, check: Check): Check =>
  (value) =>
    Array.isArray(value) && value.length <= length && value.every(check);

const isInstance = optional(objectWith({ address: isString, taskId: isText, host: isText, version: isText }));
const isRequest = objectWith({
  id: isRequestId,
  clientId: isText,
  traceId: isText,
  service: isText,
  owner: isText,
  method: isText,
  route: isText,
  status: optional(isNumber),
  startTime: isTime,
  endTime: isTime,
  state: isString,
  retries: isNumber,
  instance: isInstance,
  failedInstance: isInstance,
  hadNoInstance: isBoolean,
  lostHosts: listOf(isString),
});
const isAnswer = objectWith({ questionId: isString, requests: atMost(MAX_LISTED, isRequest), thinned: isNumber, since: isTime });
const isPoll = objectWith({ host: isString, httpPort: optional(isNumber), httpsPort: optional(isNumber), answers: atMost(MAX_QUESTIONS, isAnswer) });

export function readPoll({ method, body }: ApiRequest): InquiryPoll {
  const poll = method === "POST" ? parse(body) : undefined;
  if (!isPoll(poll)) throw new MesarchError("invalid", "send a POST with an ingress's answers about failed requests");
  return poll as InquiryPoll;
}

function parse(body: Uint8Array): unknown {
  try {
    return JSON.parse(new TextDecoder().decode(body));
  } catch {
    return undefined;
  }
}
