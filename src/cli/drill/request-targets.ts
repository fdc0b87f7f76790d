/** Finds where a drill sends its requests, and tries each place once. */
import { lookup } from "node:dns/promises";
import { isIP } from "node:net";
import { unescape } from "node:querystring";
import { isRequestId, reportLimits, REQUEST_ID_HEADER, TRACE_ID_HEADER } from "../../core/model/drill-application.ts";
import { hostOf } from "../../core/model/network/host-port.ts";
import type { RouteView } from "../../frameworks/services/views.ts";
import { abortable, withDeadline } from "../../util/async/abort.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { formatDuration } from "../../util/base/units.ts";
import { proxyFor } from "../../util/net/proxy.ts";
import { sendRequest } from "../../util/net/send-request.ts";
import { UsageError } from "../config/usage-error.ts";
import { API, pathOf } from "../services/requests.ts";
import { FaultNotCaused } from "./custom-round.ts";
import type { ServicesApi } from "./service-reader.ts";

export interface Destination {
  readonly url: URL;
  /** Each address is measured by itself, because a working one would hide a dead one. Undefined if a proxy connects. */
  readonly address: string | undefined;
  readonly skipsVerification?: boolean;
  /** Set if the address is an ingress of `--routes-of`. All ingresses of one route have the same value. */
  readonly route?: string;
}

export interface Target extends Destination {
  /** The status before the fault. */
  readonly status: number;
}

export interface TargetSearch {
  readonly api: ServicesApi;
  readonly timeoutMs: number;
  readonly note: (line: string) => void;
  readonly signal: AbortSignal;
}

/** `unreachable`: the request got no connection, or lost it before a response. `traced`: the response confirms its trace. */
export type Progress = "unreachable" | "sent" | "answered" | "traced";

export interface RequestTrace {
  readonly id: string;
  /** `request` updates it. */
  progress: Progress;
  /** `request` sets it if the response has the id of an ingress. */
  requestId?: string;
}

/** The rest of a longer body is not read. */
const MAX_BODY_BYTES = 64 * 1024;
const MAX_URL_LENGTH = 200;

/** Rejects with `FaultNotCaused` if a URL does not work. */
export async function findTargets(urls: readonly URL[], serviceIds: readonly string[], search: TargetSearch): Promise<Target[]> {
  const ofUrls = await Promise.all(urls.map((url) => addressesOf(url, search.signal)));
  const ofRoutes = (await Promise.all(serviceIds.map((id) => routeDestinations(id, search)))).flat();
  const count = ofUrls.flat().length + ofRoutes.length;
  if (count > reportLimits.urls)
    throw new UsageError(`the URLs have ${count} addresses together, and a drill measures at most ${reportLimits.urls}: name fewer`);
  const targets: Target[] = [];
  for (const destinations of ofUrls) targets.push(...(await tryAddresses(destinations, search)));
  for (const destination of ofRoutes) targets.push(await tryRoute(destination, search));
  return targets;
}

/** Returns the status once the body has arrived, or why the request failed. */
export async function request(
  { url, address, skipsVerification = false }: Destination,
  timeoutMs: number,
  signal: AbortSignal,
  trace?: RequestTrace,
): Promise<number | string> {
  using deadline = withDeadline(signal, timeoutMs);
  const credentials = url.username === "" && url.password === "" ? undefined : Buffer.from(unescape(`${url.username}:${url.password}`));
  const headers = {
    "user-agent": "mesarch-drill",
    ...(credentials && { authorization: `Basic ${credentials.toString("base64")}` }),
    ...(trace && { [TRACE_ID_HEADER]: trace.id }),
  };
  const onConnected = (): void => void (trace && (trace.progress = "sent"));
  try {
    const response = await sendRequest({ url, address, headers, tls: { skipsVerification }, onConnected }, deadline.signal);
    if (trace !== undefined) trace.progress = response.headers[TRACE_ID_HEADER] === trace.id ? "traced" : "answered";
    const requestId = response.headers[REQUEST_ID_HEADER];
    if (trace !== undefined && isRequestId(requestId)) trace.requestId = requestId;
    let bytes = 0;
    for await (const chunk of response) if ((bytes += (chunk as Buffer).length) > MAX_BODY_BYTES) break;
    return response.statusCode!;
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    if (trace?.progress === "sent" && !deadline.signal.aborted) trace.progress = "unreachable";
    return deadline.signal.aborted ? `no response within ${formatDuration(timeoutMs)}` : (code ?? message.slice(0, 100));
  }
}

/** Viewers can read reports, so this has no user, password or query. */
export function publicUrl({ origin, pathname }: URL): string {
  return `${origin}${pathname}`.slice(0, MAX_URL_LENGTH);
}

export function nameOf({ url, address }: Destination): string {
  return address === undefined || address === hostOf(url.hostname) ? publicUrl(url) : `${publicUrl(url)} at ${address}`;
}

export function failedBeforeFault(destination: Destination, failure: string): FaultNotCaused {
  return new FaultNotCaused(`no fault was injected, because ${nameOf(destination)} already fails: ${failure}`);
}

async function addressesOf(url: URL, signal: AbortSignal): Promise<Destination[]> {
  if (proxyFor(url, process.env) !== undefined) return [{ url, address: undefined }];
  const found = await abortable(lookup(hostOf(url.hostname), { all: true }), signal).catch((error: NodeJS.ErrnoException) => {
    throw failedBeforeFault({ url, address: undefined }, error.code ?? error.message);
  });
  return Array.from(new Set(found.map(({ address }) => address)), (address) => ({ url, address }));
}

/** Many hosts reach only one of IPv4 and IPv6, so a family that gives no response at all is left out if the other does. */
async function tryAddresses(destinations: readonly Destination[], { timeoutMs, note, signal }: TargetSearch): Promise<Target[]> {
  const results = await Promise.all(destinations.map((each) => request(each, timeoutMs, signal)));
  const familyOf = ({ address = "" }: Destination): number => isIP(address);
  const reached = new Set(destinations.filter((_, index) => typeof results[index] === "number").map(familyOf));
  return destinations.flatMap((each, index) => {
    if (reached.size === 0 || reached.has(familyOf(each))) return targetOf(each, results[index]!);
    note(`warning: ${nameOf(each)} is left out: ${results[index]}`);
    return [];
  });
}

/** The user did not choose this URL, and it carries no password. So a certificate of a private authority must not prevent the drill. */
async function tryRoute(destination: Destination, { timeoutMs, note, signal }: TargetSearch): Promise<Target> {
  const result = await request(destination, timeoutMs, signal);
  if (typeof result === "number" || !/CERT|UNABLE_TO_VERIFY/.test(result)) return targetOf(destination, result);
  note(`warning: the certificate of ${nameOf(destination)} is not verified: ${result}`);
  const unverified = { ...destination, skipsVerification: true };
  return targetOf(unverified, await request(unverified, timeoutMs, signal));
}

function targetOf(destination: Destination, result: number | string): Target {
  if (typeof result === "number" && result < 500) return { ...destination, status: result };
  throw failedBeforeFault(destination, typeof result === "number" ? `status ${result}` : result);
}

async function routeDestinations(id: string, { api, signal }: TargetSearch): Promise<Destination[]> {
  // This fails for an unknown service, whose list of routes would only be empty.
  await api.call({ path: pathOf("services", id), signal });
  const routes = (await api.call({ path: `${API}/routes?${new URLSearchParams({ id, ingresses: "true" })}`, signal })).body as RouteView[];
  const served = routes.flatMap(({ viaIngresses = [] }, index) => viaIngresses.map((via) => ({ ...via, route: `${id} ${index}` })));
  if (served.length > 0)
    return served.map(({ host, url, route }) => ({ url: new URL(url.replace("//*.", "//mesarch-drill.")), address: host, route }));
  throw new MesarchError("conflict", `no ingress forwards HTTP requests to the service ${id}`, { remedy: "See mesarch route list, or use --url." });
}
