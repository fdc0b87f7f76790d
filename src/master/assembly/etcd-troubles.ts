/** What stands between a master and its store, by what came back from each etcd member lately. */
import type { Clock } from "../../util/async/clock.ts";
import { describeConnectionError, withoutGrpcText } from "../../util/base/connection-errors.ts";
import type { StoreUnavailable } from "../../core/interfaces/store-errors.ts";
import { certificateAdvice, hasRefusedCertificate, type MemberContact, outageAdvice } from "../etcd/outage-advice.ts";
import type { CommitStall } from "../etcd/progress.ts";

/** A member in trouble is tried again sooner than this. */
const LATELY_MS = 15_000;
/** Every member gives this error during an alarm about any member. */
const CORRUPT = "etcdserver: corrupt cluster";

export class EtcdTroubles {
  #members: readonly string[];
  readonly #clock: Clock;
  readonly #last = new Map<string, { readonly hasNoLeader: boolean; readonly details: string; readonly said: string; readonly at: number }>();

  constructor(members: readonly string[], clock: Clock) {
    this.#members = members;
    this.#clock = clock;
  }

  setMembers(members: readonly string[]): void {
    this.#members = members;
  }

  heard({ endpoint, cause, message }: StoreUnavailable): void {
    const details = cause instanceof Error ? cause.message : message;
    const hasNoLeader = /no leader/i.test(details);
    this.#last.set(endpoint, { hasNoLeader, details, said: hasNoLeader ? "answers, but has no etcd leader" : meaningOf(details), at: this.#clock.now() });
  }

  /** Why the store does not work, member by member; empty while a majority of them may. */
  describe(stall?: CommitStall): string {
    const since = this.#clock.now() - LATELY_MS;
    const lately = this.#members.map((address) => ({ address, trouble: this.#last.get(address) })).filter(({ trouble }) => trouble !== undefined && trouble.at >= since);
    if (lately.some(({ trouble }) => trouble!.said.includes(CORRUPT))) return "etcd refuses all writes because of corrupt data: run mesarch doctor on a master's host";
    if (stall !== undefined && lately.length > 0) return describeStall(leaderHost(stall));
    if (lately.length * 2 <= this.#members.length) return "";
    const isRefused = lately.some(({ trouble }) => hasRefusedCertificate({ error: trouble!.details }));
    const lacksQuorum = !isRefused && lately.some(({ trouble }) => trouble!.hasNoLeader);
    const what = lacksQuorum ? "etcd has no quorum (a majority of its members must be running)" : "too few etcd members can be reached";
    return `${what}: ${this.members("answers")}. ${outageAdvice(this.#contacts())}`;
  }

  /** For a master that has not reached etcd since its start. It cannot distinguish a member that is down from one that waits for a quorum. */
  describeFirstContact(): string {
    const advice = certificateAdvice(this.#contacts());
    return `${this.members("does not answer, or denies access")}${advice === undefined ? "" : `. ${advice}`}`;
  }

  #contacts(): MemberContact[] {
    const since = this.#clock.now() - LATELY_MS;
    const errorOf = (endpoint: string): string | undefined => {
      const trouble = this.#last.get(endpoint);
      return trouble === undefined || trouble.hasNoLeader || trouble.at < since ? undefined : trouble.details;
    };
    return this.#members.map((endpoint) => ({ endpoint, error: errorOf(endpoint) }));
  }

  /** What each member said last; `untroubled` for one that never failed. */
  members(untroubled: string): string {
    return this.#members.map((address) => `${address} ${this.#last.get(address)?.said ?? untroubled}`).join("; ");
  }
}

/** A transfer of leadership would need the same log entries to arrive, so only a restart helps. */
function describeStall(host: string): string {
  return `etcd answers but commits nothing: run mesarch host restart etcd on ${host}. That host may be losing large packets, or its disk may hang`;
}

function leaderHost({ leader }: CommitStall): string {
  return leader === undefined ? "the host of etcd's leader" : `${new URL(leader).hostname}, the host of etcd's leader`;
}

/** In words that stay the same from one attempt to the next. */
function meaningOf(details: string): string {
  return describeConnectionError(details) ?? `fails (${withoutGrpcText(details)})`;
}
