import type { Epoch } from "../../util/base/epoch.ts";
import type { Input, SessionId, SubscriptionId } from "../../core/master/step/input.ts";
import type { Caller } from "../../core/model/access/caller.ts";
import type { Greeting, Report } from "../../wire/gen/mesarch/v1/agents.ts";
import type { BatchMark, Incarnation } from "../../wire/gen/mesarch/v1/registry.ts";
import type { HostAccess } from "../../wire/gen/mesarch/v1/network.ts";
import type { ServiceDns, ServicesInstances } from "../../wire/gen/mesarch/v1/service_dns.ts";
import type { Address } from "../../wire/gen/mesos/v1/mesos.ts";

/** What the doors may do with the leadership this master holds. */
export interface LeadershipAccess {
  readonly epoch: Epoch;
  readonly clusterId: string;
  /** Names the newest batch, to whom acts on what is said now (9.6); the same object until there is a newer one. */
  readonly mark?: () => BatchMark | undefined;
  /** Returns the same object until the list changes. */
  readonly serviceDns?: () => ServiceDns | undefined;
  /** Returns the same object until the list changes. */
  readonly servicesInstances?: () => ServicesInstances | undefined;
  /** Returns the same object until the list changes. */
  readonly hostAccess?: () => HostAccess;
  /** Returns the revision of the tables, or undefined while a write or a transaction is pending. */
  readonly settledRevision?: () => number | undefined;
  readonly agents: AgentDirectory;
  /** By how many the handshakes in the inbox outnumber its other urgent inputs. */
  readonly queuedHandshakes: () => number;
  /** `bytes`: what it takes, on the wire or in memory. False when the master cannot take it now: answer 503. */
  submit(input: Input, bytes?: number): boolean;
  /** For what must not be refused. */
  deliver(input: Input): void;
  /** To be asked after each message of a connection: undefined, or what resolves when more of it is to be read (3.18). */
  room(share: "calls" | "words", of: SessionId | SubscriptionId): Promise<void> | undefined;
}

/** `pending`: the registry has work for the agent. `reserved`: some of its reserved resources are unused. */
export type AgentNeed = "pending" | "reserved" | "idle";

/** The registry's facts about agents whose sessions are not open yet (5.3). The id of an unknown agent is empty. */
export interface AgentDirectory {
  readonly idOfGreeting: (greeting: Greeting) => string;
  readonly idOfReport: (report: Report) => string;
  readonly incarnationOf: (agentId: string) => Incarnation | undefined;
  /** Whether the caller's principal may act as this agent (8.13). */
  readonly mayClaim: (caller: Caller, agentId: string) => boolean;
  readonly needOf: (greeting: Greeting, caller: Caller) => AgentNeed;
}

/** Where the leader is, as far as this master knows. */
export interface LeaderHint {
  readonly master: string;
  readonly address: string;
  readonly epoch: Epoch;
  /** Its HTTP API; undefined: it has none. */
  readonly http?: Address | undefined;
}

/** Numbers for streams and calls, unique within this process, so that a late word never meets a newer stream. */
export class Numbers {
  #next = 1;
  take(): number {
    return this.#next++;
  }
}
