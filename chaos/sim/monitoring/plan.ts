/**
 * Plans in which the services framework sends notifications, and autoscales a service.
 *
 * They replace the other services and cron, and have half of the kinds of fault of other seeds with services, for two and a half minutes.
 *
 * - Outages: The processes of one or two services exit soon after they start. One service is then down, and the other is in a crash loop.
 *   The user repairs each service some time after its notification.
 * - Channels: One channel always works. The other refuses requests for a while, or takes them and does not respond. In half of the seeds,
 *   it also refuses the details of all problems or of all recoveries. In half of the seeds, the sender sometimes dies directly after a
 *   delivery.
 * - Load: The load of an autoscaled service changes in steps, and is measured as CPU use or as requests. The reports of one agent, or all
 *   reports, are lost for a while. The user applies new releases.
 * - Checks: I76 compares what the channels received with the outages. I77 compares each change of the count with the reports that its term
 *   had.
 *
 * The stored channels, their HTTP and mail clients, and the measurements of agents and ingresses are not simulated. I76 checks the
 * incidents of hosts, masters and services, but not those of rollouts, jobs, backups, copies or certificates.
 */
import { Chance } from "../world/chance.ts";
import { healAt, type Plan, QUIET_MS } from "../plan.ts";
import { drawTimes } from "../timing.ts";

export interface Window {
  readonly at: number;
  readonly forMs: number;
}

export interface Outage {
  /** `/down` is launched twice in each term, and then waits. `/crashing` is in a crash loop. */
  readonly service: "/down" | "/crashing";
  readonly at: number;
  /** How long the user takes for the repair, once notified. After the faults, the user repairs immediately. */
  readonly repairMs: number;
}

export interface AlertsPlan {
  readonly outages: readonly Outage[];
  /** When the second channel fails. */
  readonly channelFailures: readonly Window[];
  /** The second channel refuses each notification of this event that has items, as a spam filter would. */
  readonly refusedEvent?: "problem" | "recovery" | undefined;
  /** The share of the deliveries after which the sender dies, before it has stored the delivery. */
  readonly crashShare: number;
}

export interface AutoscalePlan {
  readonly target: "cpuPercent" | "requestsPerSecond";
  /** From `at` on, `demand` instances would be exactly on target. */
  readonly loads: readonly { readonly at: number; readonly demand: number }[];
  /** When reports are lost: those of the agent with this index, or all. */
  readonly reportLosses: readonly (Window & { readonly agent?: number })[];
  /** When the user applies a new release. */
  readonly updates: readonly number[];
}

/** The tests and planted bugs pin lower seeds for what they do without notifications. */
const FIRST_SEED_WITH_HOST_ALERTS = 256;
/** The services are deployed by then. */
const FIRST_OUTAGE_MS = 8_000;
/** Some are just above or below a threshold, and the last exceeds the maximum. */
const DEMANDS = [0.2, 0.2, 0.5, 1.7, 1.9, 2.5, 3.2, 4.4, 9];

/** Takes a plan with services and cron, and replaces the workloads of both. Half of its kinds of faults stay, so that terms outlast the delays. */
export function withMonitoring(plan: Plan): Plan {
  const faults = plan.faults.filter(({ name }) => new Chance(plan.seed, `monitoring/keeps/${name}`).happens(0.5));
  const chance = new Chance(plan.seed, "monitoring/outages");
  const services = chance.happens(0.5) ? (["/down", "/crashing"] as const) : (["/down"] as const);
  const outages = services.map((service) => ({
    service,
    at: chance.integer(FIRST_OUTAGE_MS, service === "/down" ? healAt(plan) / 2 : 2 * QUIET_MS),
    repairMs: chance.pick([0, 10_000, 40_000]),
  }));
  const refusedEvent = new Chance(plan.seed, "monitoring/filter").pick([undefined, undefined, "problem", "recovery"] as const);
  const alerts = { outages, channelFailures: drawWindows(plan, "channel"), ...(refusedEvent && { refusedEvent }), crashShare: chance.pick([0, 0.3]) };
  // With so few tasks, the kills of an operator would put every service into a crash loop.
  const orders = plan.orders.filter(({ name }) => name !== "killTask");
  return { ...plan, faults, orders, builtIn: { ...plan.builtIn!, commands: [], alerts, autoscale: drawAutoscale(plan) } };
}

/** Adds the channels to half of the plans with host episodes. */
export function withHostAlerts(plan: Plan): Plan {
  if (plan.seed < FIRST_SEED_WITH_HOST_ALERTS || plan.seed % 16 < 8) return plan;
  return { ...plan, builtIn: { ...plan.builtIn!, alerts: { outages: [], channelFailures: drawWindows(plan, "channel"), crashShare: 0 } } };
}

function drawAutoscale(plan: Plan): AutoscalePlan {
  const chance = new Chance(plan.seed, "monitoring/load");
  const changes = drawTimes(plan, chance, 1, [20_000, 40_000]).map((at) => ({ at, demand: chance.pick(DEMANDS) }));
  return {
    target: chance.pick(["cpuPercent", "requestsPerSecond"] as const),
    loads: [{ at: 0, demand: chance.pick([2.5, 4.4, 9]) }, ...changes],
    reportLosses: drawWindows(plan, "reports").map((window) => (chance.happens(0.5) ? window : { ...window, agent: chance.integer(0, 2) })),
    updates: drawTimes(plan, chance, 0.5, [60_000]),
  };
}

/** Each ends when the cluster is healed, at the latest. */
export function drawWindows(plan: Plan, concern: string): Window[] {
  const chance = new Chance(plan.seed, `monitoring/${concern}`);
  return drawTimes(plan, chance, 0.7, [50_000, 90_000]).map((at) => ({
    at,
    forMs: Math.min(chance.pick([8_000, 30_000, 60_000]), healAt(plan) - at),
  }));
}

export function isWithin({ at, forMs }: Window, time: number): boolean {
  return at <= time && time < at + forMs;
}
