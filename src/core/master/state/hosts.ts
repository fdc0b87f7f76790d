/** What a leader knows about the hosts of registered agents (5.8). None of it is stored. */
import type { DiskReport, HostFault } from "../../../wire/gen/mesarch/v1/agents.ts";
import { Deadlines } from "../../deadlines.ts";
import type { Silence } from "../../views/live-facts.ts";
import type { SubscriptionId } from "../step/input.ts";

interface Verdict extends Silence {
  /** When it got its `kind`. That is later than `since` if a host with a failed disk has fallen silent. */
  readonly decidedAt: number;
  /** `since` in listening time. */
  readonly lostAt: number;
}

export interface Probe {
  /** In listening time. */
  readonly startedAt: number;
  /** A trial finds out whether the port of a responding agent can be probed at all. */
  readonly isTrial: boolean;
}

/** Keys are agent ids, and times are monotonic milliseconds, unless a comment says otherwise. */
export class Hosts {
  /** When the first unanswered ping was sent, oldest first. */
  readonly pinged: Map<string, number> = new Map();
  /** Since when an agent has had a late pong, or no stream. */
  readonly suspects: Map<string, number> = new Map();
  /** Suspects that have never confirmed with this leader. */
  readonly unconfirmed: Set<string> = new Set();
  /** Suspects with a stream whose hosts only a standby reaches (2.16). */
  readonly cutOff: Set<string> = new Set();
  /** Agents that have been suspects for a third of the ping timeout, and whose hosts only a standby reaches (2.16). */
  readonly longCutOff: Set<string> = new Set();
  /** What agents have last reported about their hosts (5.9). */
  readonly faults: Map<string, HostFault> = new Map();
  readonly diskReports: Map<string, DiskReport> = new Map();
  readonly runtimeFailures: Map<string, string> = new Map();
  /** Confirmed agents that have taken no tasks since the disk of their work directory failed. The brake counts them as disconnected (5.5). */
  readonly disabled: Set<string> = new Set();
  /** The verdicts on suspects, and on agents whose disks have failed. */
  readonly silences: Map<string, Verdict> = new Map();
  /** Agents that answered a ping while their port did not, as behind a firewall. */
  readonly filtered: Set<string> = new Set();

  readonly nextProbes: Deadlines = new Deadlines();
  readonly nextTrials: Deadlines = new Deadlines();
  readonly probes: Map<string, Probe> = new Map();
  failedTrials: number = 0;
  /** The search for agents that have not connected since the promotion. */
  search: "due" | "running" | "done" = "due";

  /** The subscriptions that receive changes, and those that still wait for the list (10.11). */
  readonly watchers: Set<SubscriptionId> = new Set();
  readonly newWatchers: Set<SubscriptionId> = new Set();
  readonly changed: Set<string> = new Set();

  /** Describes the failure of the disk of the agent's work directory, if there is one. */
  workDiskFailureOf(agentId: string): string | undefined {
    const fault = this.faults.get(agentId);
    return fault?.isDiskFailed === true ? fault.cause : undefined;
  }

  isWithheldFromOffers(agentId: string): boolean {
    return this.silences.has(agentId) || this.faults.has(agentId) || this.cutOff.has(agentId);
  }
}
