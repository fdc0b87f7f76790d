/** The agents that have been in service for long enough to attract running instances. Nothing is stored: after a takeover, all are new. */
import { type AgentReport, zoneOf } from "../../../../sdk/index.ts";
import { Deadlines } from "../../../../core/deadlines.ts";
import { backoffMs } from "../../../../util/base/backoff.ts";

/** An agent that an operator returns to service is not flapping, so its wait is short. */
const ACTIVATION_MS = 15_000;
/** Each outage doubles the wait, up to this many times the first. */
const MAX_WAIT_FACTOR = 30;
/** Earlier outages are forgotten when an agent has been back for this long. */
const MEMORY_MS = 3_600_000;
/** When a silent agent is declared unreachable, the end of its silence can be reported just before its removal. That is no return. */
const MIN_RETURN_MS = 5_000;
const MAX_REMEMBERED = 10_000;

/** `paused`: the agent is deactivated, draining, or in a maintenance window. `lost`: it is unreachable, or its host is silent. */
export type Availability = "available" | "paused" | "lost";

interface Host {
  availability: Availability;
  /** After an outage, it attracts no instances before this time. */
  notBefore: number;
  /** Set while it is in `byZone`. */
  zone?: string | undefined;
}

export class Destinations {
  /** Agent ids. */
  readonly byZone = new Map<string, Set<string>>();
  readonly #hosts = new Map<string, Host>();
  readonly #pending = new Deadlines<string>();
  /** By agent id, oldest first. `at` is the time of the last return. */
  readonly #outages = new Map<string, { readonly count: number; readonly at: number }>();

  /** When to call `admitNext`. */
  get nextAt(): number | undefined {
    return this.#pending.next();
  }

  has(agentId: string): boolean {
    return this.#hosts.get(agentId)?.zone !== undefined;
  }

  /** @param waitMs the wait of an agent that is new, or is back from its first outage. */
  update(agent: AgentReport, availability: Availability, now: number, waitMs: number): void {
    const { agentId } = agent;
    const host = this.#hosts.get(agentId) ?? { availability: "lost", notBefore: now };
    const before = host.availability;
    if (before === availability && (host.zone ?? zoneOf(agent)) === zoneOf(agent)) return;
    this.#withdraw(agentId, host);
    host.availability = availability;
    this.#hosts.set(agentId, host);
    if (availability === "lost") return this.#countOutage(agentId, now);
    if (before === "lost" && this.#outages.has(agentId)) host.notBefore = now + this.#waitAfterOutage(agentId, now, waitMs);
    if (availability === "available") this.#pending.set(agentId, Math.max(host.notBefore, now + (before === "lost" ? waitMs : ACTIVATION_MS)));
  }

  /** The agent is unreachable or gone. */
  remove(agentId: string, now: number): void {
    const host = this.#hosts.get(agentId);
    if (host === undefined) return;
    this.#withdraw(agentId, host);
    this.#hosts.delete(agentId);
    if (host.availability !== "lost") this.#countOutage(agentId, now);
  }

  /** Admits one agent that has waited long enough, and returns whether it found one. */
  admitNext(now: number, find: (agentId: string) => AgentReport | undefined): boolean {
    const agentId = this.#pending.takeDue(now);
    if (agentId === undefined) return false;
    const agent = find(agentId);
    if (agent === undefined) this.remove(agentId, now);
    else {
      const zone = zoneOf(agent);
      this.#hosts.get(agentId)!.zone = zone;
      this.byZone.set(zone, (this.byZone.get(zone) ?? new Set<string>()).add(agentId));
    }
    return true;
  }

  #withdraw(agentId: string, host: Host): void {
    this.#pending.clear(agentId);
    if (host.zone === undefined) return;
    const members = this.byZone.get(host.zone)!;
    members.delete(agentId);
    if (members.size === 0) this.byZone.delete(host.zone);
    host.zone = undefined;
  }

  #countOutage(agentId: string, now: number): void {
    const earlier = this.#outages.get(agentId);
    if (earlier !== undefined && now - earlier.at < MIN_RETURN_MS) return;
    const isRecent = earlier !== undefined && now - earlier.at < MEMORY_MS;
    this.#outages.delete(agentId);
    this.#outages.set(agentId, { count: isRecent ? earlier.count + 1 : 1, at: now });
    if (this.#outages.size > MAX_REMEMBERED) this.#outages.delete(this.#outages.keys().next().value!);
  }

  #waitAfterOutage(agentId: string, now: number, waitMs: number): number {
    const { count } = this.#outages.get(agentId)!;
    this.#outages.set(agentId, { count, at: now });
    return backoffMs(count - 1, waitMs, MAX_WAIT_FACTOR * waitMs);
  }
}
