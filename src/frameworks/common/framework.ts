/** What a built-in framework implements, and what its process provides. `host.ts` connects the two. */
import type { ChangeEntry } from "../../core/model/change-history.ts";
import type { ApiRequest, ApiResponse, FrameworkCapability, Term } from "../../sdk/index.ts";
import type { SnapshotCache } from "./waiting/snapshot.ts";
import type { Sample } from "./workload-metrics.ts";

export interface Log {
  debug(message: string, fields?: Readonly<Record<string, unknown>>): void;
  info(message: string, fields?: Readonly<Record<string, unknown>>): void;
  warn(message: string, fields?: Readonly<Record<string, unknown>>): void;
  error(message: string, fields?: Readonly<Record<string, unknown>>): void;
}

/** Its ids are W3C traceparents, and its times are milliseconds since 1970. */
export interface FrameworkSpan {
  readonly name:
    | `mesarch.call ${string}`
    | "mesarch.deployment"
    | "mesarch.deployment.instance"
    | "mesarch.deployment.step"
    | "mesarch.deployment.canary"
    | "mesarch.host.loss"
    | "mesarch.host.replacement";
  readonly identity: string;
  readonly parent: string | undefined;
  readonly tracestate: string | undefined;
  readonly links?: readonly string[];
  readonly startTime: number;
  readonly endTime?: number;
  readonly attributes: Readonly<Record<string, string | number | undefined>>;
  /** The code of its failure. */
  readonly error?: string | undefined;
}

export interface SpanExport {
  /** False if this process exports no span at all. */
  readonly isEnabled: boolean;
  record(span: FrameworkSpan): void;
  /** Resolves when the collector has all spans so far, which may never happen. */
  received(): Promise<void>;
}

/** The validated trace context for the work that a request causes. */
export interface RequestTrace {
  readonly traceparent: string | undefined;
  readonly tracestate: string | undefined;
  /** The request's own span, if this process exports it. */
  readonly span: FrameworkSpan | undefined;
}

/** The daemon implements this with the same telemetry as masters and agents. */
export interface Reporting {
  readonly log: Log;
  /** Counts an event such as "launched". There must be only a few different ones. */
  count(event: string): void;
  /** Registers the source of the current counts. Returns a function that removes it. */
  observe(read: () => Iterable<ObjectCount>): () => void;
  /** The same for the metrics of each service or job. */
  observeWorkloads(read: () => Promise<readonly Sample[]>): () => void;
  /** Traces, measures and audits one request. `handle` fills `entries` with the request's entries in the history of changes. */
  request(request: ApiRequest, handle: (trace: RequestTrace) => Promise<ApiResponse>, entries?: readonly ChangeEntry[]): Promise<ApiResponse>;
  readonly spans: SpanExport;
  /** All metrics of the process, in Prometheus' format. */
  metricsPage(): Promise<string>;
  /** Why the process's exports to OpenTelemetry fail. */
  exportFailure(): string | undefined;
}

/** For example, 3 objects of kind "instance" in state "healthy". */
export type ObjectCount = readonly [kind: string, state: string, count: number];

export interface FrameworkContext {
  readonly log: Log;
  readonly count: Reporting["count"];
  readonly exportFailure: Reporting["exportFailure"];
  readonly spans: SpanExport;
  /** The principal of the framework itself. Empty on a cluster without authentication. */
  readonly principal: string;
  /** The URL of this instance's API. */
  readonly url: string;
  readonly cluster: SnapshotCache;
}

/** The framework during one term. */
export interface ActiveFramework {
  /** Resolves or rejects when it has stopped, which it does when the term ends. If it stops earlier, the instance gives up the term. */
  readonly done: Promise<void>;
  handle(request: ApiRequest, trace: RequestTrace): Promise<ApiResponse>;
  counts(): Iterable<ObjectCount>;
  measure(): Promise<readonly Sample[]>;
}

/** An endpoint that only agents may call. Its requests are not audited, and get no turns. */
export interface AgentEndpoint {
  /** It serves this path, and those below it. */
  readonly path: string;
  /** Whether a standby handles a request itself. Otherwise it forwards the request to the active instance, if it knows one. */
  readonly isOnStandbys?: boolean;
  handle(request: ApiRequest): Promise<ApiResponse>;
}

/** An endpoint that only the framework's own instances may call. Each handles it itself. Its requests are not audited, and get no turns. */
export interface PeerEndpoint extends Pick<AgentEndpoint, "path" | "handle"> {
  /** The principal of another daemon that may call it too. */
  readonly otherCaller?: string;
}

export interface Framework {
  /** It subscribes under this name, and clients find it by that. */
  readonly name: string;
  readonly capabilities?: readonly FrameworkCapability[];
  readonly features: readonly string[];
  readonly labels?: Readonly<Record<string, string>>;
  /** It limits the holder of a deploy token to its project. */
  readonly acceptsDeployers?: boolean;
  readonly watchHosts?: boolean;
  readonly watchAgents?: boolean;
  readonly agentEndpoints?: readonly AgentEndpoint[];
  readonly peerEndpoints?: readonly PeerEndpoint[];
  /** The paths of requests that only wait for a change; see `isLongPoll` of `serveApi`. */
  readonly longPolls?: readonly string[];
  /** Loads the stored state. Requests wait until it resolves. */
  start(term: Term, context: FrameworkContext): Promise<ActiveFramework>;
}
