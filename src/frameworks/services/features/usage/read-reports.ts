/** Reads the bodies of usage reports. They are frequent and can be large, so they do not go through the reader of definitions. */
import { isRequestId } from "../../../../core/model/drill-application.ts";
import { portsError } from "../../../../core/model/network/public-ports.ts";
import type {
  FailedRequestId,
  Hang,
  InstanceTotals,
  Outcomes,
  TaskUsageReport,
  TrafficReport,
  VolumeUsage,
} from "../../../../core/model/usage-reports.ts";
import { type ApiRequest, MesarchError } from "../../../../sdk/index.ts";

type Fields = Readonly<Record<string, unknown>>;

/** Enough for 10,000 tasks or services with ids of ordinary length. */
const MAX_BODY_BYTES = 2 * 1024 * 1024;
/** Sums of such values fit into a 32-bit float. */
const MAX_AMOUNT = 1e18;

export function readTaskUsageReport(request: ApiRequest): TaskUsageReport {
  const { agentId, tasks } = readBody(request);
  return {
    agentId: text(agentId),
    tasks: list(tasks).map(({ taskId, cpus, memoryBytes, volumes, openPorts }) => ({
      taskId: text(taskId),
      cpus: optionalAmount(cpus),
      memoryBytes: optionalAmount(memoryBytes),
      ...(volumes !== undefined && { volumes: list(volumes).map(readVolumeUsage) }),
      ...(openPorts !== undefined && { openPorts: readPorts(openPorts) }),
    })),
  };
}

export function readTrafficReport(request: ApiRequest): TrafficReport {
  const { host, httpPort, httpsPort, services, instances, failedRequests } = readBody(request);
  return {
    host: text(host),
    httpPort: optionalAmount(httpPort),
    httpsPort: optionalAmount(httpsPort),
    services: list(services).map(({ id, requestsPerSecond, errorsPerSecond, hang }) => ({
      id: text(id),
      requestsPerSecond: amount(requestsPerSecond),
      errorsPerSecond: amount(errorsPerSecond),
      ...(hang !== undefined && { hang: readHang(object(hang)) }),
    })),
    ...(instances !== undefined && { instances: readInstanceTotals(object(instances)) }),
    ...(failedRequests !== undefined && { failedRequests: list(failedRequests).map(readFailedRequest) }),
  };
}

function readInstanceTotals({ epoch, totals }: Fields): InstanceTotals {
  return {
    epoch: text(epoch),
    totals: list(totals).map(({ id, requests, errors, unanswered, outcomes }) => ({
      id: text(id),
      requests: amount(requests),
      errors: amount(errors),
      unanswered: amount(unanswered),
      outcomes: readOutcomes(object(outcomes)),
    })),
  };
}

function readFailedRequest({ id, taskId }: Fields): FailedRequestId {
  return { id: isRequestId(id) ? id : refuse("the id of a request"), taskId: text(taskId) };
}

function readOutcomes({ attempts, responses, redirects, clientErrors, grpcErrors, open }: Fields): Outcomes {
  return {
    attempts: amount(attempts),
    responses: amount(responses),
    redirects: amount(redirects),
    clientErrors: amount(clientErrors),
    grpcErrors: amount(grpcErrors),
    open: amount(open),
  };
}

function readHang({ unansweredPerSecond, hasAnswered }: Fields): Hang {
  return { unansweredPerSecond: amount(unansweredPerSecond), hasAnswered: hasAnswered === true };
}

function readVolumeUsage({ id, usedBytes, isLimited, isUnreserved }: Fields): VolumeUsage {
  return { id: text(id), usedBytes: amount(usedBytes), isLimited: isLimited === true, ...(isUnreserved === true && { isUnreserved }) };
}

function readPorts(value: unknown): string[] {
  const ports = Array.isArray(value) ? value.map(text) : refuse("a list");
  return portsError(ports) === undefined ? ports : refuse("a list of ports");
}

function readBody({ method, body }: ApiRequest): Fields {
  if (method !== "POST" || body.length > MAX_BODY_BYTES) throw new MesarchError("invalid", `send a POST of at most ${MAX_BODY_BYTES} bytes`);
  try {
    return object(JSON.parse(new TextDecoder().decode(body)));
  } catch {
    return refuse("a JSON object");
  }
}

function object(value: unknown): Fields {
  return typeof value === "object" && value !== null ? (value as Fields) : refuse("an object");
}

function list(value: unknown): Fields[] {
  return Array.isArray(value) ? value.map(object) : refuse("a list");
}

function text(value: unknown): string {
  return typeof value === "string" ? value : refuse("a string");
}

function amount(value: unknown): number {
  return typeof value === "number" && value >= 0 && value <= MAX_AMOUNT ? value : refuse(`a number from 0 to ${MAX_AMOUNT}`);
}

function optionalAmount(value: unknown): number | undefined {
  return value === undefined ? undefined : amount(value);
}

function refuse(expected: string): never {
  throw new MesarchError("invalid", `the body is not a usage report: expected ${expected}`);
}
