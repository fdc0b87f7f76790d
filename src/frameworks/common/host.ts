/** Runs one instance of a built-in framework: its API, and the framework itself whenever this instance is the active one. */
import { setTimeout as sleep } from "node:timers/promises";
import {
  type ApiRequest,
  type ApiResponse,
  type Campaign,
  campaign,
  MasterOrigins,
  MesarchError,
  OperatorClient,
  serveApi,
  systemClock,
  type Term,
  Users,
} from "../../sdk/index.ts";
import { probeResponse, type Readiness } from "../../core/model/readiness.ts";
import type { ChangeEntry } from "../../core/model/change-history.ts";
import { withAuthor } from "./change-history.ts";
import type { ActiveFramework, AgentEndpoint, Framework, FrameworkContext, PeerEndpoint, Reporting, RequestTrace } from "./framework.ts";
import { json } from "./routes.ts";
import { FAILURE_PAUSE_MS, runTerm } from "./run-term.ts";
import { withoutAnonymous } from "./required-credentials.ts";
import { standbyList } from "./standby-list.ts";
import { isRead, Turns } from "./turns.ts";
import { SnapshotCache } from "./waiting/snapshot.ts";

export interface HostOptions {
  readonly masters: readonly string[];
  /** Keeps the masters that this instance learns of for its next start. */
  readonly mastersFile?: string | undefined;
  readonly identity?: string | undefined;
  /** Rejects callers without credentials, even while the masters accept them. */
  readonly requiresCredentials?: boolean;
  /** The principal in `identity`, or empty. */
  readonly principal: string;
  readonly ip: string;
  readonly port: number;
  readonly advertiseHost: string;
  readonly reporting: Reporting;
  /** Hands over to a standby and stops. Tasks keep running. */
  readonly signal: AbortSignal;
  /** Called when the API is listening. */
  readonly onListening?: ((url: string) => void) | undefined;
  /** Called with the URL of the instance that has become the active one, which may be this one. */
  readonly onTakeover?: ((url: string) => void) | undefined;
}

interface Serving {
  readonly framework: ActiveFramework;
  readonly term: Term;
}

const NO_MASTER = "this instance of the framework is not connected to a master";
const NO_INSTANCE = "no instance of this framework is active";
/** A request waits this long for an active instance, which covers a takeover. */
const TAKEOVER_WAIT_MS = 5_000;
const POLL_MS = 20;
/** Tasks that name no user run as their agent's user, if their owner may do that. */
const FRAMEWORK_USER = "";

/** Resolves after `signal` has fired. Rejects if the masters refuse this instance. */
export async function hostFramework(framework: Framework, options: HostOptions): Promise<void> {
  const { masters, mastersFile, identity, reporting, signal } = options;
  const { log } = reporting;
  using operator = new OperatorClient({ masters, mastersFile, identity, log });
  const users = new Users({ operator, frameworkUser: FRAMEWORK_USER, acceptsDeployers: framework.acceptsDeployers, keepsRights: true });
  const callers = options.requiresCredentials === true ? withoutAnonymous(users) : users;
  using origins = new MasterOrigins({ operator, isSecure: identity !== undefined });
  const turns = new Turns(systemClock);
  let instance: Campaign | undefined;
  let active: Serving | undefined;
  const readiness = (): Readiness => {
    const isConnected = active === undefined ? instance?.isConnected === true : !isCutOff(active);
    const canForward = Boolean(instance?.activeAddress) && instance?.activeAddress !== server.url;
    const checks = [
      { name: "master", problem: isConnected ? undefined : NO_MASTER },
      { name: "election", problem: active !== undefined || canForward ? undefined : NO_INSTANCE },
      { name: "shutdown", problem: signal.aborted ? "this instance is stopping" : undefined },
    ];
    return { checks, isLeader: active !== undefined };
  };
  const agentEndpoint = (path: string): AgentEndpoint | undefined => endpointFor(path, framework.agentEndpoints);
  const peerEndpoint = (path: string): PeerEndpoint | undefined => endpointFor(path, framework.peerEndpoints);
  const handlePeer = (request: ApiRequest): Promise<ApiResponse> | undefined => {
    const endpoint = peerEndpoint(request.path);
    const { principal, project } = request.user;
    if (endpoint === undefined || ([options.principal, endpoint.otherCaller].includes(principal) && project === undefined))
      return endpoint?.handle(request);
    throw new MesarchError("refused", "only the framework's own instances may call this endpoint");
  };
  const isLocal = (path: string): boolean => path === "/metrics" || peerEndpoint(path) !== undefined || agentEndpoint(path)?.isOnStandbys === true;
  const standbys = standbyList(operator, framework.name, signal);
  await using server = await serveApi({
    ip: options.ip,
    port: options.port,
    advertiseHost: options.advertiseHost,
    identity,
    users: callers,
    origins,
    features: framework.features,
    agents: { users: callers, hasPath: (path) => agentEndpoint(path) !== undefined },
    handlePublic: (path, headers, query) => probeResponse(path, query, readiness) ?? publicResponse(path, headers, active),
    forwardTo: ({ path, isDetour }) => {
      const isStandby = active === undefined && instance?.activeAddress !== server.url;
      return isStandby && (isDetour === true || !isLocal(path)) ? instance?.activeAddress : undefined;
    },
    isLongPoll: (path) => framework.longPolls?.includes(path) === true,
    otherStandbys: () => standbys().filter((each) => each !== server.url),
    handle: (request) =>
      agentEndpoint(request.path)?.handle(request) ??
      handlePeer(request) ??
      (request.path === "/metrics" ? metrics(request, reporting) : handle(request, () => active, turns, reporting)),
    onError: (error) => log.error("a request failed", { error }),
  });
  const { url } = server;
  log.info("the API is listening", { url });
  options.onListening?.(url);
  await requireTrust(users, options);
  if (signal.aborted) return;

  const { name, capabilities = [], labels, watchHosts, watchAgents } = framework;
  const joined = (instance = campaign({
    masters,
    mastersFile,
    identity,
    address: url,
    host: options.advertiseHost,
    onStandby: options.onTakeover,
    watchHosts,
    watchAgents,
    framework: { name, user: FRAMEWORK_USER, webuiUrl: url, capabilities, ...(labels && { labels }) },
  }));
  const stop = (): void => void joined.close();
  signal.addEventListener("abort", stop, { once: true });
  const stopObserving = reporting.observe(() => [["process", "active", active === undefined ? 0 : 1], ...(active?.framework.counts() ?? [])]);
  const cluster = new SnapshotCache(operator, systemClock, () => active !== undefined && !isCutOff(active));
  const context: FrameworkContext = {
    log,
    cluster,
    count: (event) => reporting.count(event),
    exportFailure: () => reporting.exportFailure(),
    spans: reporting.spans,
    principal: options.principal,
    url,
  };
  // A standby may have taken over from an instance that is cut off.
  const stopMeasuring = reporting.observeWorkloads(async () => (active === undefined || isCutOff(active) ? [] : active.framework.measure()));
  try {
    for await (const term of joined) {
      options.onTakeover?.(url);
      await runTerm(term, {
        log,
        clock: systemClock,
        start: () => framework.start(term, context),
        setActive: (started) => void (active = started && { framework: started, term }),
      });
    }
  } finally {
    stopObserving();
    stopMeasuring();
    signal.removeEventListener("abort", stop);
    await joined.close();
  }
}

function endpointFor<Endpoint extends PeerEndpoint>(path: string, endpoints: readonly Endpoint[] = []): Endpoint | undefined {
  return endpoints.find((each) => path === each.path || path.startsWith(`${each.path}/`));
}

/** Waits for a master, and rejects if it does not let this framework act for users: it could then serve no request. */
async function requireTrust(users: Users, { signal, reporting }: HostOptions): Promise<void> {
  const stopped = new Promise<undefined>((resolve) => signal.addEventListener("abort", () => resolve(undefined), { once: true }));
  while (!signal.aborted) {
    const error = await Promise.race([
      stopped,
      users.authenticate({}).then(
        () => undefined,
        (cause: unknown) => cause as MesarchError,
      ),
    ]);
    // An error with a cause is about this framework's own credentials. Without one, only the anonymous user was rejected.
    if (error === undefined || (error.code === "unauthenticated" && error.cause === undefined)) return;
    if (error.code === "refused" || error.code === "unauthenticated") throw error;
    reporting.log.warn(`waiting for the masters: ${error.message}`);
    await Promise.race([stopped, sleep(FAILURE_PAUSE_MS)]);
  }
}

/** A change is not begun without a master: it could not be stored, and might take effect long after its client has given up. */
async function handle(request: ApiRequest, active: () => Serving | undefined, turns: Turns, reporting: Reporting): Promise<ApiResponse> {
  const available = (): ActiveFramework | undefined => {
    const current = active();
    return current !== undefined && (isRead(request) || !isCutOff(current)) ? current.framework : undefined;
  };
  const refusal = (): ApiResponse => unavailable(active() === undefined ? NO_INSTANCE : NO_MASTER);
  for (let waited = 0; available() === undefined; waited += POLL_MS) {
    if (waited >= TAKEOVER_WAIT_MS || request.signal.aborted) return refusal();
    await sleep(POLL_MS);
  }
  const entries: ChangeEntry[] = [];
  const respond = async (trace: RequestTrace): Promise<ApiResponse> => {
    await authorizeBody(request);
    const authorship = { request, traceparent: trace.traceparent, entries };
    const response = await turns.serve(request, async () => withAuthor(authorship, () => available()?.handle(request, trace)) ?? refusal());
    return turns.paced(request, response);
  };
  return reporting.request(request, respond, entries);
}

/** Refuses a body before it is parsed, if the caller may neither stop nor change anything. The routes check the actual targets. */
async function authorizeBody(request: ApiRequest): Promise<void> {
  if (isRead(request) || request.body.length === 0 || request.user.project !== undefined) return;
  const { user } = request;
  const own = { owner: { principal: user.principal } };
  const [mayStop] = await user.may("stop", [own]);
  if (mayStop !== true) await user.require("change", own);
}

/** The instance does not know whether the masters are down, or a standby has taken over. */
function isCutOff({ term }: Serving): boolean {
  return term.session.leader === undefined;
}

function unavailable(reason: string): ApiResponse {
  return json({ message: `${reason}; try again`, code: "unavailable" }, 503, { "retry-after": "1" });
}

/** The counts are about the objects of all owners, so only a user that may view those of any owner gets them. */
async function metrics({ user }: ApiRequest, reporting: Reporting): Promise<ApiResponse> {
  const [isAllowed] = await user.may("view", [{ owner: { principal: "" } }]);
  if (isAllowed !== true) throw new MesarchError("refused", `principal '${user.principal}' may not read the metrics`);
  return { status: 200, headers: { "content-type": "text/plain; version=0.0.4; charset=utf-8" }, body: await reporting.metricsPage() };
}

/** Clients of Marathon compare the answer to `/ping`, which is JSON if they ask for that. */
function publicResponse(path: string, { accept }: ApiRequest["headers"], active: Serving | undefined): ApiResponse | undefined {
  if (path === "/health" && active !== undefined && isCutOff(active)) return unavailable(NO_MASTER);
  if (path === "/ping" && accept === "application/json") return json("pong");
  if (path !== "/ping" && path !== "/health") return undefined;
  return { status: 200, headers: { "content-type": "text/plain" }, body: path === "/ping" ? "pong" : "" };
}
