/** Provides what browsers need besides the operator's calls: the cluster's origins, the caller's rights, and coalesced events. */
import { delay } from "../../util/async/abort.ts";
import type { Clock } from "../../util/async/clock.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { Shares } from "../../util/base/shares.ts";
import { denial, type Policy } from "../../core/authorization/policy.ts";
import { type Action, type Rule, rules } from "../../core/authorization/rules.ts";
import type { ChangeSummary, MasterOrigin, SessionInfo } from "../../core/model/browser/browser-api.ts";
import type { Caller, EdgeCaller } from "../../core/model/access/caller.ts";
import { consumerOf } from "../../core/model/bounds/consumer.ts";
import { hostPort } from "../../core/model/network/host-port.ts";
import { KnownOrigins, originOfUrl, originsOf, type Scheme } from "../../core/model/browser/known-origins.ts";
import { limits } from "../../core/model/bounds/limits.ts";
import type { Address } from "../../wire/gen/mesos/v1/mesos.ts";
import { ChangeFeed, type ChangeFilter } from "./change-feed.ts";
import type { LeaderViews } from "./leader-views.ts";
import type { OperatorCalls } from "./operator-calls.ts";
import { requirePermission } from "../permission.ts";

const SUMMARY_INTERVAL_MS = 500;
/** A summary is sent at least this often, so that a page notices a master that hangs. */
const HEARTBEAT_MS = 2_000;
const STREAMS_PER_CALLER = 32;

export interface BrowserServiceOptions {
  readonly clock: Clock;
  readonly policy: Policy;
  readonly views: LeaderViews;
  readonly operators: OperatorCalls;
  /** The address of this master's web UI. Undefined if it serves no HTTP. */
  readonly url: string | undefined;
  readonly allowsDrills: boolean;
  /** The revision that this master's answers are true for. */
  readonly revision: () => number;
  /** The published addresses of services and cron. With `trustedOnly`, only of those that --trusted-frameworks names. */
  readonly frameworkUrls: (trustedOnly: boolean) => readonly string[];
}

export class BrowserService {
  readonly #options: BrowserServiceOptions;
  readonly #masters: Readonly<Record<Scheme, KnownOrigins>> = { http: new KnownOrigins(), https: new KnownOrigins() };
  readonly #frameworks = new KnownOrigins();
  readonly #streams = new Shares(limits.operatorStreams, STREAMS_PER_CALLER);

  constructor(options: BrowserServiceOptions) {
    this.#options = options;
  }

  get url(): string | undefined {
    return this.#options.url;
  }

  mastersAre(addresses: readonly Address[]): void {
    const texts = addresses.flatMap(({ hostname, ip, port = 0 }) => [ip, hostname].flatMap((host) => (host ? hostPort(host, port) : [])));
    for (const scheme of ["http", "https"] as const) {
      const origins = texts.flatMap((text) => originsOf(text, scheme));
      this.#masters[scheme].update(origins, this.#options.clock.now());
    }
  }

  /** Includes the masters that have left within the last day. */
  masterOrigins(scheme: Scheme): string[] {
    return this.#masters[scheme].list(this.#options.clock.now());
  }

  isMasterOrigin(origin: string, scheme: Scheme): boolean {
    return this.#masters[scheme].has(origin, this.#options.clock.now());
  }

  /** Includes those that this master has listed within the last day, because an instance that has stopped may become active again. */
  frameworkOrigins(trustedOnly: boolean): string[] {
    const { clock, frameworkUrls } = this.#options;
    const origins = frameworkUrls(trustedOnly).flatMap((url) => originOfUrl(url) ?? []);
    this.#frameworks.update(origins, clock.now());
    return this.#frameworks.list(clock.now());
  }

  describe(caller: Caller, scheme: Scheme): Omit<SessionInfo, "login" | "hasPasswords"> {
    const { policy, views, allowsDrills } = this.#options;
    const { master, clusterId, leader } = views.view;
    const { principal, kind, holder } = caller;
    const known = { master, caller: principal === "" || kind === undefined ? undefined : { principal, kind, ...(holder && { holder }) } };
    if (denial(policy, caller, "viewCluster") !== undefined)
      return { ...known, may: {}, clusterId: "", leader: "", masters: [], allowsDrills: false };
    return { ...known, may: permissionsOf(policy, caller), clusterId, leader, masters: this.#currentMasters(scheme), allowsDrills };
  }

  /** Throws if the caller may not see the cluster, as agents may not. */
  requireViewer(caller: EdgeCaller): void {
    requirePermission(this.#options.policy, caller, "viewCluster");
  }

  /** Throws if the stream is refused. Otherwise it runs until `signal` aborts. A reader that is slow gets fewer summaries. */
  changes(caller: EdgeCaller, filter: ChangeFilter, scheme: Scheme, signal: AbortSignal): AsyncIterable<ChangeSummary> {
    this.requireViewer(caller);
    signal.throwIfAborted();
    const consumer = consumerOf(caller);
    if (!this.#streams.tryAcquire(consumer)) {
      throw new MesarchError("exhausted", "too many event streams are open for this caller", { remedy: "Close some windows of the web UI." });
    }
    const feed = new ChangeFeed(this.#options.operators, caller, filter);
    signal.addEventListener("abort", () => {
      feed[Symbol.dispose]();
      this.#streams.release(consumer);
    });
    return this.#summaries(feed, scheme, signal);
  }

  async *#summaries(feed: ChangeFeed, scheme: Scheme, signal: AbortSignal): AsyncGenerator<ChangeSummary, void> {
    const { clock, views } = this.#options;
    let sent = { atMs: -Infinity, view: views.view };
    while (!signal.aborted) {
      const { view } = views;
      const revision = this.#options.revision();
      const changes = feed.take(view.leading, revision);
      if (changes.changed.length > 0 || view !== sent.view || clock.now() - sent.atMs >= HEARTBEAT_MS - SUMMARY_INTERVAL_MS) {
        const { master, leader, obstacle, epoch } = view;
        yield { master, leader, obstacle, masters: this.#currentMasters(scheme), epoch, revision, ...changes };
        sent = { atMs: clock.now(), view };
      }
      await delay(SUMMARY_INTERVAL_MS, signal, clock).catch(() => {});
    }
  }

  #currentMasters(scheme: Scheme): MasterOrigin[] {
    return this.#options.views.view.masters.flatMap(({ name, httpAddress = "" }) => {
      const [origin] = originsOf(httpAddress, scheme);
      return origin === undefined ? [] : [{ name, origin }];
    });
  }
}

function permissionsOf(policy: Policy, caller: Caller): SessionInfo["may"] {
  const entries = Object.entries<Rule>(rules).flatMap(([action, { acl, may }]): [string, "all" | "some"][] => {
    if (denial(policy, caller, action as Action) === undefined) return [[action, "all"]];
    const hasScope = Object.hasOwn(may, caller.kind ?? "");
    return hasScope || (acl !== undefined && policy.acls !== undefined) ? [[action, "some"]] : [];
  });
  return Object.fromEntries(entries);
}
