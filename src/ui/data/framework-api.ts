/** Calls the API of a bundled framework at the address that the masters have for it, and so follows its failovers. */
import type { ListPage } from "../../frameworks/common/list-page.ts";
import type { RowPage } from "../components/list.tsx";
import { formatNumber } from "../format.ts";
import { authHeaders } from "../login/session.ts";
import { ApiError, errorOf } from "./api-error.ts";
import { query } from "./client.ts";
import { type ListState, PAGE_SIZE } from "./list-state.ts";

export type FrameworkName = "services" | "cron";

/**
 * `absent`: it has never run, or the masters do not trust it. `down`: no instance is active. `blocked`: it has moved to an address
 * that this page's content security policy does not list. `unreachable`: it is running, but the browser cannot connect to it.
 */
export type Outage = "absent" | "down" | "blocked" | "unreachable";

export class FrameworkUnavailable extends Error {
  readonly outage: Outage;
  readonly origin: string | undefined;

  constructor(outage: Outage, message: string, origin?: string) {
    super(message);
    this.outage = outage;
    this.origin = origin;
  }
}

interface FrameworkAddress {
  readonly url: string;
  readonly isConnected: boolean;
  readonly standbys?: { readonly urls: readonly string[] } | undefined;
}

/** An instance waits five seconds for a takeover before it responds. */
const TIMEOUT_MS = 10_000;
const RETRY_MS = 500;
/** A takeover usually ends within this many attempts, and the page then never notices it. */
const READ_ATTEMPTS = 3;
/** After this time, the page tries the active instance again. */
const DETOUR_MS = 120_000;

/** The last known addresses, by name. A framework keeps serving while no master responds. */
const addresses = new Map<FrameworkName, FrameworkAddress>();
/** By the URL of the active instance: how many instances requests skip, because they did not respond (18.11). */
const detours = new Map<string, { readonly skipped: number; readonly until: number }>();
const blockedOrigins = new Set<string>();
addEventListener("securitypolicyviolation", ({ blockedURI }) => void (URL.canParse(blockedURI) && blockedOrigins.add(new URL(blockedURI).origin)));

async function locate(name: FrameworkName, signal: AbortSignal | undefined): Promise<{ readonly origin: string; readonly isConnected: boolean }> {
  try {
    addresses.set(name, await query("findFramework", { name }, signal));
  } catch (error) {
    if (error instanceof ApiError && error.kind === "not-found") throw new FrameworkUnavailable("absent", error.message);
    if (!(error instanceof ApiError && error.kind === "unavailable" && addresses.has(name))) throw error;
  }
  const { url, isConnected } = addresses.get(name)!;
  // On an open cluster, any framework can take the name and publish any text.
  const origin = /^https?:/.test(url) && URL.canParse(url) ? new URL(url).origin : undefined;
  if (origin === undefined) throw new FrameworkUnavailable("absent", `The framework named ${name} has published no HTTP address.`);
  return { origin, isConnected };
}

/** Returns the standby that should forward the next request, if any, and the function to call if that request gets no response. */
function chooseInstance({ url, standbys }: FrameworkAddress): { readonly standby: string | undefined; readonly moveOn: () => void } {
  const others = (standbys?.urls ?? []).filter((each) => each !== url && URL.canParse(each) && new URL(each).protocol === new URL(url).protocol);
  const detour = detours.get(url);
  const skipped = detour !== undefined && performance.now() < detour.until ? detour.skipped % (others.length + 1) : 0;
  const moveOn = (): void => void detours.set(url, { skipped: skipped + 1, until: performance.now() + DETOUR_MS });
  return { standby: skipped === 0 ? undefined : new URL(others[skipped - 1]!).origin, moveOn };
}

async function attempt<T>(
  name: FrameworkName,
  path: string,
  { signal, headers, method, body }: Pick<RequestInit, "signal" | "method" | "body"> & { headers?: Record<string, string> },
): Promise<T> {
  const { origin, isConnected } = await locate(name, signal ?? undefined);
  const address = addresses.get(name)!;
  const { standby, moveOn } = chooseInstance(address);
  const forwarding = standby !== undefined && { "mesarch-forward-to": address.url };
  const timeout = AbortSignal.timeout(TIMEOUT_MS);
  const init = {
    method,
    body,
    headers: { ...authHeaders(), ...headers, ...forwarding },
    signal: signal ? AbortSignal.any([signal, timeout]) : timeout,
  };
  const unknownOutcome = method === undefined ? "" : " Check whether the request took effect before you repeat it.";
  let response: Response;
  try {
    response = await fetch(`${standby ?? origin}/mesarch/v1/${path}`, { ...init, credentials: "omit", redirect: "error" });
    if (response.ok) return (response.status === 204 ? undefined : await response.json()) as T;
  } catch {
    signal?.throwIfAborted();
    if (!blockedOrigins.has(origin)) moveOn();
    const outage = blockedOrigins.has(origin) ? "blocked" : isConnected ? "unreachable" : "down";
    throw new FrameworkUnavailable(outage, `The ${name} framework does not respond at ${origin}.${unknownOutcome}`, origin);
  }
  const error = await errorOf(response);
  if (error.kind === "unavailable" && standby !== undefined) moveOn();
  throw error.kind === "unavailable" ? new FrameworkUnavailable("down", error.message, origin) : error;
}

/** `path` is below /mesarch/v1/. */
export async function readFramework<T>(name: FrameworkName, path: string, signal: AbortSignal): Promise<T> {
  for (let number = 1; ; number++) {
    try {
      return await attempt<T>(name, path, { signal });
    } catch (error) {
      if (!(error instanceof FrameworkUnavailable) || error.outage === "absent" || number === READ_ATTEMPTS) throw error;
    }
    await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
  }
}

/** Sends a command once. */
export function commandFramework<T>(
  name: FrameworkName,
  method: "POST" | "PUT" | "DELETE",
  path: string,
  headers: Record<string, string> = {},
  body?: string,
): Promise<T> {
  return attempt<T>(name, path, { method, headers, body });
}

/** Reads the page of a list that the URL selects. */
export async function readFrameworkList<Row>(name: FrameworkName, path: string, list: ListState, signal: AbortSignal): Promise<RowPage<Row>> {
  const { search, filters, sort, descending, page } = list;
  const wanted = Math.max(0, Number.parseInt(page) || 0);
  const { status = "", health = "" } = filters;
  const parameters = { search, status, health, sort, descending: `${descending}`, offset: `${wanted}`, limit: `${PAGE_SIZE}` };
  const { rows, matched, offset } = await readFramework<ListPage<Row>>(name, `${path}?${new URLSearchParams(parameters)}`, signal);
  const end = offset + rows.length;
  return {
    rows,
    next: end < matched ? String(end) : undefined,
    previous: offset > 0 ? String(Math.max(0, offset - PAGE_SIZE)) : undefined,
    ...(matched > PAGE_SIZE && { summary: `${formatNumber(offset + 1)}–${formatNumber(end)} of ${formatNumber(matched)}` }),
  };
}

/** Encodes an id for a path. Its slashes are encoded too, so that the browser does not resolve a ".." in it. */
export function pathSegment(id: string): string {
  return encodeURIComponent(id.toWellFormed());
}
