/** Reads how many instances a service has, where they run, and how they are updated. */
import type { Field } from "../../frameworks/common/documents/field.ts";
import type { UpgradeStrategy } from "../../frameworks/services/definitions/app.ts";
import { fieldAt } from "../../frameworks/services/definitions/field-paths.ts";
import { limits } from "../../frameworks/services/definitions/limits.ts";
import type { Draft } from "./draft.ts";
import type { Keys } from "./report.ts";
import { readCount, readSeconds } from "./values.ts";

const PAUSE_DEADLINE_SECONDS = 600;

export function readMode(draft: Draft, deploy: Keys | undefined): void {
  deploy?.read("mode", (field) => {
    const mode = field.oneOf(["replicated", "global", "replicated-job"]);
    if (mode === "global" && draft.kind === "step") field.refuse("cannot be global, because other services await its completion", "Remove it.");
    if (mode !== "replicated") draft.kind = mode === "global" ? "global" : "step";
  });
  const readReplicas = (field: Field): number => {
    const count = field.integer({ max: limits.instances });
    if (draft.kind === "replicated" || count === 1) return count;
    return field.refuse(`must be 1, because the service runs once ${draft.kind === "step" ? "for each release" : "on each host"}`, "Remove it.");
  };
  const replicas = deploy?.read("replicas", readReplicas);
  const scale = draft.keys.read("scale", readReplicas);
  draft.replicas = replicas ?? scale ?? 1;
  if (scale !== undefined && scale !== draft.replicas)
    draft.project.report.refuse(draft.keys.require("scale"), "contradicts deploy.replicas", "Remove it.");
  // Without a number in the file, a service that was scaled keeps its own.
  const replicated = (replicas ?? scale) === undefined ? {} : { instances: draft.replicas };
  Object.assign(draft.fields, { replicated, global: { everyHost: true }, step: { releaseStep: true } }[draft.kind]);
  // Its volumes are laid out for several instances, even if it starts with one.
  if (draft.kind === "replicated" && fieldAt(draft.keys.self, "x-mesarch.autoscale.max") !== undefined) draft.replicas = Math.max(draft.replicas, 2);
}

export function readPlacement(draft: Draft, placement: Keys): void {
  draft.constraints.push(...placement.list("constraints", (entry) => readConstraint(draft, entry)));
  placement.list("preferences", (entry) => {
    const label = draft.project.report.object(entry, (keys) => keys.require("spread"));
    if (draft.kind === "replicated") draft.constraints.push([attributeOf(label, label.string()), "GROUP_BY"]);
  });
  const most = placement.read("max_replicas_per_node", readCount);
  if (most && draft.kind === "replicated") draft.constraints.push(["hostname", "MAX_PER", String(most)]);
}

function readConstraint({ project }: Draft, entry: Field): string[] | undefined {
  const [name = "", operator, value = ""] = entry
    .string()
    .split(/(==|!=|=)/)
    .map((part) => part.trim());
  if (value === "") entry.refuse("is not a valid constraint", "Write it like node.labels.disk == ssd.");
  if (name === "node.platform.os" && (value === "linux") === (operator !== "!=")) return undefined;
  if (name === "node.role") {
    project.report.warn(entry, "has no effect, because all agents have the same role", "Choose hosts with node.hostname or node.labels.");
    return undefined;
  }
  const attribute = attributeOf(entry, name);
  return operator === "!=" ? [attribute, "UNLIKE", value.replaceAll(/[\\^$.*+?()[\]{}|]/g, "\\$&")] : [attribute, "IS", value];
}

function attributeOf(field: Field, name: string): string {
  const attribute = name === "node.hostname" ? "hostname" : /^(?:node|engine)\.labels\.(.+)$/.exec(name)?.[1];
  return attribute ?? field.refuse(`agents have no ${name}`, "Use node.hostname, or node.labels.NAME for one of their --attributes.");
}

/** Call this after the volumes and the network have been read. `update` is undefined without `update_config`. */
export function readUpdates(draft: Draft, update: Keys | undefined): void {
  const { fields } = draft;
  const isStateful = draft.volumes.some((volume) => "persistent" in volume);
  const order = update?.read("order", (field) => {
    const given = field.oneOf(["start-first", "stop-first"]);
    if (given === "stop-first" || (!isStateful && draft.kind !== "global")) return given;
    draft.project.report.warn(field, "has no effect", "The old instance must first release its volume or host.");
    return "stop-first";
  });
  const action = update?.read("failure_action", (field) => field.oneOf(["pause", "continue", "rollback"]));
  if (action === "rollback") fields["autoRollback"] = true;
  else if (update !== undefined && action !== "continue") fields["progressDeadlineSeconds"] = PAUSE_DEADLINE_SECONDS;
  const waits = ["delay", "monitor"].flatMap((key) => update?.read(key, readSeconds) ?? []);
  if (waits.length > 0) fields["minReadySeconds"] = Math.max(...waits);
  update?.withoutEffect("max_failure_ratio", "An update continues only while its new instances become ready.");
  if (draft.kind === "step") return update?.withoutEffect("parallelism", "A release step runs once.");

  const parallelism = update?.read("parallelism", (field) => Math.min(readCount(field), limits.instances));
  if (draft.kind === "global") {
    if (parallelism !== undefined) fields["upgradeStrategy"] = parallelism === 0 ? { minimumHealthCapacity: 0 } : { maxUnavailable: parallelism };
    return;
  }
  // An agent refuses a second container with the same MAC address.
  const hasMacAddress = draft.parameters.some(({ key }) => key === "mac-address");
  const stopsFirst = order === undefined ? isStateful || draft.isExclusive || hasMacAddress : order === "stop-first";
  if (update !== undefined || (!isStateful && stopsFirst)) fields["upgradeStrategy"] = strategyOf(draft, parallelism ?? 1, stopsFirst);
}

/** A `parallelism` of 0 means all instances. The fractions serve Marathon's clients and older frameworks, which ignore the counts. */
function strategyOf(draft: Draft, parallelism: number, stopsFirst: boolean): UpgradeStrategy {
  const replicas = Math.max(draft.replicas, 1);
  const batch = Math.min(replicas, parallelism || replicas);
  // The framework rounds up, so 2 of 3 is 0.6666.
  const share = (count: number): number => Math.floor((count / replicas) * 1e4) / 1e4;
  const isFree = (fraction: string): boolean => fieldAt(draft.keys.self, `x-mesarch.upgradeStrategy.${fraction}`) === undefined;
  const [unavailable, surge] = stopsFirst ? [parallelism || undefined, 0] : [undefined, parallelism || undefined];
  return {
    minimumHealthCapacity: stopsFirst ? share(replicas - batch) : 1,
    maximumOverCapacity: stopsFirst ? 0 : share(batch),
    // A count would override a fraction that the file sets itself.
    ...(unavailable !== undefined && isFree("minimumHealthCapacity") && { maxUnavailable: unavailable }),
    ...(surge !== undefined && isFree("maximumOverCapacity") && { maxSurge: surge }),
  };
}
