/**
 * The browser's session: its token, which it renews, and what the masters report about its user. The token is in `localStorage`,
 * which tabs share and which, unlike a cookie, belongs to one port of a host.
 */
import { computed, type ReadonlySignal, signal } from "@preact/signals";
import { LOGIN_FRAGMENT, OPERATOR_PATH, SESSION_PATH, type SessionInfo, type SessionToken } from "../../core/model/browser/browser-api.ts";
import { ApiError, errorOf } from "../data/api-error.ts";
import { learnMasters, send } from "../data/masters.ts";

const STORAGE_KEY = "mesarch.session";
/** Polling also works after the computer has slept, which a long timer does not. */
const POLL_MS = 2_000;
const MIN_RENEWAL_MS = 10_000;
const TIMEOUT_MS = 15_000;

interface Stored {
  readonly token: string;
  /** By the browser's clock. Absent if the token cannot be renewed. */
  readonly renewAtMs?: number | undefined;
}

const stored = signal<Stored | undefined>(undefined);
const currentInfo = signal<SessionInfo | undefined>(undefined);
const wantsLogin = signal(false);
const currentNotice = signal("");
let isChecking = false;

export const token: ReadonlySignal<string | undefined> = computed(() => stored.value?.token);
export const info: ReadonlySignal<SessionInfo | undefined> = currentInfo;
/** Why the user has to log in, or why the session cannot be loaded. */
export const notice: ReadonlySignal<string> = currentNotice;
export const state: ReadonlySignal<"loading" | "login" | "ready"> = computed(() => {
  if (info.value === undefined) return "loading";
  return info.value.caller === undefined && (info.value.login === "required" || wantsLogin.value) ? "login" : "ready";
});

export function authHeaders(): Record<string, string> {
  return token.value === undefined ? {} : { Authorization: `Bearer ${token.value}` };
}

/** Call once, before the router reads the URL. */
export function startSession(): void {
  stored.value = load();
  addEventListener("storage", ({ key }) => {
    if (key !== STORAGE_KEY && key !== null) return;
    stored.value = load();
    void refresh();
  });
  // A link that is pasted into an open tab changes only the fragment.
  addEventListener("hashchange", () => void useLink());
  void useLink().then(() => {
    void check();
    setInterval(() => void check(), POLL_MS);
  });
}

/** Call after a 401. The request may have had a token that has been renewed since, so the current one is checked. */
export function sessionRejected(): void {
  void refresh();
}

/** Opens or closes the login page of a cluster that also admits anonymous users. */
export function showLogin(isShown: boolean = true): void {
  wantsLogin.value = isShown;
  currentNotice.value = "";
}

/** Rejects with an ApiError. */
export function logInWithPassword(name: string, password: string): Promise<void> {
  const bytes = new TextEncoder().encode(`${name}:${password}`);
  return logIn({ Authorization: `Basic ${btoa(String.fromCharCode(...bytes))}` }, {});
}

/** Rejects with an ApiError. A terminal may have wrapped the token, so white space is ignored. */
export async function logInWithToken(text: string): Promise<void> {
  const given = text.replace(/\s/g, "");
  if (!/^[!-~]+$/.test(given)) throw new ApiError("failed", "invalid", "This is not a token. Copy the whole output of mesarch token create.");
  await logIn({ Authorization: `Bearer ${given}` }, {});
}

export async function logout(): Promise<void> {
  const headers = authHeaders();
  const isSession = stored.value?.renewAtMs !== undefined;
  // The token is forgotten first, in case the tab is closed before the leader responds.
  store(undefined);
  forgetCaller("");
  const failure = isSession ? await call(`${OPERATOR_PATH}/endSession`, headers, {}).then(() => undefined, String) : undefined;
  currentNotice.value =
    failure === undefined
      ? "You have logged out."
      : "This browser has forgotten your session, but the cluster could not record that. The session expires within 15 minutes.";
  await refresh();
}

async function useLink(): Promise<void> {
  if (!location.hash.startsWith(LOGIN_FRAGMENT)) return;
  const code = location.hash.slice(LOGIN_FRAGMENT.length);
  history.replaceState(history.state, "", location.pathname + location.search);
  // Only the master that created the link knows its code.
  await logIn({}, { code }, location.origin).catch((error: Error) => void (currentNotice.value = error.message));
}

async function logIn(headers: Record<string, string>, body: object, origin?: string): Promise<void> {
  accept(await call<SessionToken>(SESSION_PATH, headers, body, origin));
  currentNotice.value = "";
  await refresh();
}

function accept({ token: next, lifeMs }: SessionToken): void {
  store({ token: next, renewAtMs: lifeMs === undefined ? undefined : Date.now() + Math.max(MIN_RENEWAL_MS, lifeMs / 3) });
}

async function check(): Promise<void> {
  if (isChecking) return;
  isChecking = true;
  const used = stored.value;
  const isDue = Date.now() >= (used?.renewAtMs ?? Infinity);
  if (isDue) {
    const renewed = await call<SessionToken>(SESSION_PATH, authHeaders(), {}).catch(() => undefined);
    // The user may have logged out meanwhile.
    if (renewed !== undefined && stored.value === used) accept(renewed);
  }
  if (isDue || info.value === undefined || (token.value === undefined) !== (info.value.caller === undefined)) await refresh();
  isChecking = false;
}

async function refresh(): Promise<void> {
  const used = token.value;
  try {
    const next = await call<SessionInfo>(SESSION_PATH, authHeaders());
    if (token.value !== used) return;
    learnMasters(next.masters);
    // The cluster no longer authenticates its callers.
    if (used !== undefined && next.caller === undefined) store(undefined);
    currentInfo.value = next;
  } catch (thrown) {
    const error = thrown as ApiError;
    if (token.value !== used) return;
    if (error.code !== "unauthenticated" || used === undefined) {
      if (info.value === undefined && error.kind !== "unavailable") currentNotice.value = error.message;
      return;
    }
    store(undefined);
    forgetCaller(currentNotice.value || error.message);
    await refresh();
  }
}

function forgetCaller(reason: string): void {
  currentNotice.value = reason;
  wantsLogin.value = true;
  currentInfo.value &&= { ...currentInfo.value, caller: undefined, may: {} };
}

/** A request with a body is a POST. */
async function call<T>(path: string, headers: Record<string, string>, body?: object, origin?: string): Promise<T> {
  const post = body && { method: "POST", headers: { ...headers, "Content-Type": "application/json" }, body: JSON.stringify(body) };
  const lost = (error: unknown): never => {
    throw error instanceof ApiError ? error : new ApiError("unavailable", "network", "No master responds.");
  };
  const response = await send(path, { headers, ...post, origin, signal: AbortSignal.timeout(TIMEOUT_MS) }).catch(lost);
  if (!response.ok) throw await errorOf(response);
  return (await response.json().catch(lost)) as T;
}

function store(next: Stored | undefined): void {
  stored.value = next;
  try {
    if (next === undefined) localStorage.removeItem(STORAGE_KEY);
    else localStorage.setItem(STORAGE_KEY, JSON.stringify(next));
  } catch {
    // If the browser blocks storage, the session lasts as long as the page.
  }
}

function load(): Stored | undefined {
  try {
    const found = JSON.parse(localStorage.getItem(STORAGE_KEY) ?? "{}") as Stored;
    return typeof found.token === "string" && /^[!-~]+$/.test(found.token) ? found : undefined;
  } catch {
    return undefined;
  }
}
