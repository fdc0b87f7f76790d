/** Reads `restart` and `deploy.restart_policy`. The framework restarts every instance that fails, so `on-failure` is the closest to "no". */
import type { Field } from "../../frameworks/common/documents/field.ts";
import { fieldAt } from "../../frameworks/services/definitions/field-paths.ts";
import type { Draft } from "./draft.ts";
import type { Keys } from "./report.ts";
import { readSeconds } from "./values.ts";

const RUN_ONCE = "To run it once for each release, set deploy.mode to replicated-job, or await it with service_completed_successfully.";
const STAY_ENDED = "To leave it ended after exit code 0, add x-mesarch: { restartPolicy: on-failure }.";

export function readRestart(draft: Draft, deploy: Keys | undefined): void {
  const { keys } = draft;
  const restart = keys.read("restart", (field) => (field.isEmpty ? undefined : readPolicy(field, ["no", "always", "on-failure", "unless-stopped"])));
  const condition = deploy?.object("restart_policy", (policy) => {
    draft.fields["backoffSeconds"] = policy.read("delay", readSeconds);
    for (const key of ["max_attempts", "window"]) policy.withoutEffect(key, "Restarts continue, with a growing delay.");
    return policy.read("condition", (field) => readPolicy(field, ["none", "on-failure", "any", "always", "unless-stopped"]));
  });
  const policy = condition ?? restart;
  if (policy !== undefined) applyPolicy(draft, policy);
  else if (draft.kind !== "step" && hasCommand(draft) && !isServer(draft) && !hasAny(draft, "deploy.restart_policy", "x-mesarch.restartPolicy"))
    warnOfDefault(draft);
}

interface Policy {
  readonly field: Field;
  readonly when: "never" | "on-failure" | "always";
}

function readPolicy(field: Field, choices: readonly string[]): Policy {
  const text = /^on-failure:\d+$/.test(field.string()) ? "on-failure" : field.oneOf(choices);
  if (text === "no" || text === "none") return { field, when: "never" };
  return { field, when: text === "on-failure" ? text : "always" };
}

function applyPolicy(draft: Draft, { field, when }: Policy): void {
  const { report } = draft.project;
  if (draft.kind === "step") {
    if (when !== "never") report.warn(field, "a release step that fails is not repeated", "Let it wait for its dependencies with service_healthy.");
    return;
  }
  if (when === "always") return;
  // The earlier releases refused "no" for a service that does not look like a server.
  if (keepsOldPolicy(draft) && (when === "on-failure" || isServer(draft))) {
    return report.warn(field, "the service was deployed to restart after any exit, and stays so", STAY_ENDED);
  }
  draft.fields["restartPolicy"] = "on-failure";
  if (when === "never") report.warn(field, "the service is started again if it fails, but not after exit code 0", RUN_ONCE);
  else if (field.string().includes(":")) report.warn(field, "the number has no effect", "Restarts continue, with a growing delay.");
}

/**
 * Docker's default is "no". But a command that loads sample data cannot be distinguished from a worker or a server, which may exit with 0
 * when its host shuts down, and must not stay down then.
 */
function warnOfDefault(draft: Draft): void {
  const remedy = "If it should run only once, add restart: on-failure. Otherwise set restart to always.";
  draft.project.report.warn(draft.keys.self, "its command is started again whenever it ends", keepsOldPolicy(draft) ? STAY_ENDED : remedy);
}

function keepsOldPolicy({ project, deployed, keys }: Draft): boolean {
  const isChosen = fieldAt(keys.self, "x-mesarch.restartPolicy") !== undefined;
  return project.hasOldDefaults && deployed !== undefined && deployed.restartPolicy === undefined && !isChosen;
}

function isServer(draft: Draft): boolean {
  return hasAny(draft, "ports", "expose", "healthcheck", "x-mesarch.routes", "x-mesarch.healthChecks") || (draft.hasDependents && !hasCommand(draft));
}

function hasCommand(draft: Draft): boolean {
  return hasAny(draft, "command", "entrypoint");
}

function hasAny({ keys }: Draft, ...paths: string[]): boolean {
  return paths.some((path) => fieldAt(keys.self, path)?.isEmpty === false);
}
