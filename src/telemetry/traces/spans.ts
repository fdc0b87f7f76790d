/**
 * The catalogue of spans and their attributes: the names are an interface, used by dashboards and by people.
 *
 * The trace of a launch crosses processes and outlives masters; its traceparent is kept with the task:
 *
 *     mesarch.call ACCEPT      from its arrival until it is decided; parent: the framework's own traceparent
 *       mesarch.accept         the decision, and the orders to agents that follow from it
 *         mesarch.commit       the registry batch that makes it durable: a child of one launch, linked to the others
 *         mesarch.agent.launch   on the agent, from message to started
 *           mesarch.task.start   the container and its monitor
 *         mesarch.status       one per update of the task's state, each time that the agent says it
 *           mesarch.update     on the leader, from its arrival until the framework has acknowledged it
 *         mesarch.task.run     the task's own life, told once it is over
 *
 * All that others hang from can be written from the task's row, by any leader (5.7); so can the life of the task.
 *
 * Of other calls the spans end with their answers: mesarch.call KILL has mesarch.agent.kill as a child, STEP_DOWN a handover.
 *
 * The trace of a failover is written from times kept in the registry, by the new leader or one after it:
 *
 *     mesarch.failover         linked to the traces of tasks it carried over
 *       mesarch.failover.detected, .deposed, .elected, .loaded, .agents_confirmed, .first_launch
 *
 * The trace of a handover is written by the master that hands over:
 *
 *     mesarch.handover         from the order until the way is free
 *       mesarch.handover.successor, .drained, .key_removed
 *
 * No span is held open for longer than a request takes: longer ones are written at their end, from times. Heartbeats and
 * watches are not traced.
 */

import type { SpanKind } from "../telemetry.ts";

/** The phases of a failover, in order; the last two both begin when the registry is loaded. */
export const failoverPhases = Object.freeze([
  "detected",
  "deposed",
  "elected",
  "loaded",
  "agents_confirmed",
  "first_launch",
] as const);

export type FailoverPhase = (typeof failoverPhases)[number];

/** The phases of a handover, in order: somebody to hand over to, all that was admitted said, the own key gone. */
export const handoverPhases = Object.freeze(["successor", "drained", "key_removed"] as const);

export type HandoverPhase = (typeof handoverPhases)[number];

/** Each span with its kind; `mesarch.call` is followed by the name of the call, and `mesarch.ingress` by a method and a route. */
export const spanKinds = Object.freeze({
  "mesarch.call": "server",
  "mesarch.accept": "producer",
  "mesarch.commit": "client",
  "mesarch.agent.launch": "consumer",
  "mesarch.agent.kill": "consumer",
  "mesarch.task.start": "internal",
  "mesarch.task.run": "internal",
  "mesarch.status": "producer",
  "mesarch.update": "consumer",
  "mesarch.deployment": "internal",
  "mesarch.deployment.instance": "internal",
  "mesarch.deployment.step": "internal",
  "mesarch.deployment.canary": "internal",
  "mesarch.host.loss": "internal",
  "mesarch.host.replacement": "internal",
  "mesarch.failover": "internal",
  "mesarch.failover.detected": "internal",
  "mesarch.failover.deposed": "internal",
  "mesarch.failover.elected": "internal",
  "mesarch.failover.loaded": "internal",
  "mesarch.failover.agents_confirmed": "internal",
  "mesarch.failover.first_launch": "internal",
  "mesarch.stall": "internal",
  "mesarch.handover": "internal",
  "mesarch.handover.successor": "internal",
  "mesarch.handover.drained": "internal",
  "mesarch.handover.key_removed": "internal",
  "mesarch.ingress": "server",
  "mesarch.export.probe": "internal",
} satisfies Record<string, SpanKind>);

export type SpanName = Exclude<keyof typeof spanKinds, "mesarch.call" | "mesarch.ingress"> | `mesarch.${"call" | "ingress"} ${string}`;

export function spanKind(name: SpanName): SpanKind {
  const space = name.indexOf(" ");
  return spanKinds[(space < 0 ? name : name.slice(0, space)) as keyof typeof spanKinds] ?? "internal";
}

const ALWAYS_SAMPLED: ReadonlySet<string> = new Set(["mesarch.stall", "mesarch.call STEP_DOWN", "mesarch.host.loss"]);

/** What is rare and always wanted, with the call that orders it: kept by every sampler that keeps anything at all. */
export function isAlwaysSampled(name: string): boolean {
  return name.startsWith("mesarch.failover") || name.startsWith("mesarch.handover") || ALWAYS_SAMPLED.has(name);
}

/** What happens to an update between its arrival and its acknowledgement. */
export type EventName = "durable" | "given";

/** Attribute names. Ids belong here and in logs, never on metrics. */
export type AttributeName =
  | "mesos.framework.id"
  | "mesos.task.id"
  | "mesos.task.state"
  | "mesos.task.reason"
  | "mesos.agent.id"
  | "mesarch.master.id"
  /** `<generation>-<revision>`. */
  | "mesarch.epoch"
  | "mesarch.launch.id"
  /** Of a call: how many it asked for. */
  | "mesarch.tasks.asked"
  /** Of an update: how often it came, or was said, before. */
  | "mesarch.update.repeats"
  /** Of an update: whether its framework has acknowledged it. */
  | "mesarch.update.acknowledged"
  | "mesarch.deployment.id"
  | "mesarch.deployment.outcome"
  | "mesarch.canary.requests"
  | "mesarch.canary.errors"
  | "mesarch.canary.baseline.requests"
  | "mesarch.canary.baseline.errors"
  | "mesarch.service.id"
  | "mesarch.service.version"
  | "mesarch.request.id"
  | "mesarch.request.client_id"
  | "mesarch.instance.index"
  | "mesarch.host.name"
  | "mesarch.registry.revision"
  | "mesarch.failover.id"
  | "mesarch.failover.cause"
  /** A failover or a stall may have begun up to this much later than its span. */
  | "mesarch.gap.uncertain_ms"
  /** What ordered a handover: stop, operator or reach. */
  | "mesarch.handover.order"
  | "mesarch.tasks.carried"
  | "mesarch.master.previous"
  /** Of `mesarch drill`, which struck the leader before. */
  | "mesarch.drill.id"
  | "mesarch.ingress.instance"
  | "mesarch.ingress.failed_instance"
  | "mesarch.ingress.failed_host"
  | "mesarch.ingress.failed_task"
  | "mesarch.ingress.no_ready_instance"
  | "mesarch.ingress.lost_hosts"
  | "mesarch.ingress.retries"
  | "mesarch.ingress.termination_state"
  | "http.request.method"
  | "http.route"
  | "server.address"
  | "url.scheme"
  | "http.response.status_code"
  | "mesarch.call.refusal"
  | "url.path"
  | "rpc.system.name"
  | "rpc.method"
  | "db.system.name"
  | "db.operation.name"
  | "db.operation.batch.size"
  | "process.exit.code"
  /** Set by `Span.fail`. */
  | "error.type";
