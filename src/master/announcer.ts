/** Keeps this master's agents and clients informed of which masters exist, and of which other master leads. */
import type { AgentSessions } from "../api/master/agent-sessions.ts";
import type { BrowserService } from "../api/master/browser-service.ts";
import type { LeaderViews } from "../api/master/leader-views.ts";
import type { LeaderHint } from "../api/master/leadership.ts";
import type { OperatorCalls } from "../api/master/operator-calls.ts";
import type { SchedulerSessions } from "../api/master/scheduler-sessions.ts";
import { httpText } from "../core/model/network/host-port.ts";
import { epochText } from "../util/base/epoch.ts";
import type { PeerHeartbeat } from "../wire/gen/mesarch/v1/peers.ts";
import type { CandidateRecord } from "../wire/gen/mesarch/v1/registry.ts";
import type { Watchtower } from "./election/watchtower.ts";
import type { Follower } from "./standby/follower.ts";

export interface AnnouncerDeps {
  readonly apis: {
    readonly views: LeaderViews;
    readonly agents: AgentSessions;
    readonly schedulers: SchedulerSessions;
    readonly operators: OperatorCalls;
    readonly browsers: BrowserService;
  };
  readonly watchtower: Watchtower;
  readonly follower: Follower;
  /** While this master leads, its `Leadership` announces the leader. */
  readonly isLeading: () => boolean;
}

const MAX_ANNOUNCED_MASTERS = 16;

export class Announcer {
  readonly #deps: AnnouncerDeps;
  /** The last announcements, as text. Heartbeats repeat the leader ten times a second, and only changes are sent on. */
  #leader = "";
  #masters = "";

  constructor(deps: AnnouncerDeps) {
    this.#deps = deps;
  }

  /** Every master lists all candidates, so a client needs to know only one of them (2.21). */
  announceMasters(): void {
    const { views, browsers, agents } = this.#deps.apis;
    const records = this.#deps.watchtower.candidates.slice(-MAX_ANNOUNCED_MASTERS).map(({ record }) => record);
    const masters = records.map(({ master: name, address, http }) => ({ name, address, httpAddress: http && httpText(http) }));
    const text = JSON.stringify(masters);
    if (text === this.#masters) return;
    this.#masters = text;
    views.mastersAre(masters);
    browsers.mastersAre(records.flatMap(({ http }) => http ?? []));
    agents.mastersAre({ clusterId: views.view.clusterId, masters });
  }

  onHeartbeat({ master, address, leading, handingOver }: PeerHeartbeat, { http }: CandidateRecord): void {
    const { apis, follower, isLeading } = this.#deps;
    if (isLeading()) return;
    if (leading !== undefined && !handingOver) {
      const generation = follower.tables.meta?.generation ?? leading.generation;
      this.#announceLeader({ master, address, http, epoch: { generation, revision: leading.revision } });
    } else if (apis.views.view.leader === master) this.withdrawLeader();
  }

  /** Stops sending clients to a leader that is dead or silent, or whose key is gone (10.6). */
  checkLeader(): void {
    const { apis, watchtower, isLeading } = this.#deps;
    const { leader } = apis.views.view;
    if (isLeading() || leader === "") return;
    const queued = watchtower.candidates.find(({ record }) => record.master === leader);
    const verdict = queued === undefined ? "dead" : watchtower.verdictOn(queued);
    if (verdict === "dead" || verdict === "silent") this.withdrawLeader();
  }

  withdrawLeader(): void {
    this.#announceLeader(undefined);
  }

  #announceLeader(hint: LeaderHint | undefined): void {
    const text = hint === undefined ? "" : `${hint.master} ${hint.address} ${epochText(hint.epoch)}`;
    if (text === this.#leader) return;
    this.#leader = text;
    const { views, agents, schedulers, operators } = this.#deps.apis;
    for (const api of [views, agents, schedulers, operators]) api.leaderIs(hint);
  }
}
