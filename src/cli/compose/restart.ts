/** Reads `restart` and `deploy.restart_policy`. The framework restarts every instance that fails, so `on-failure` is the closest to "no". */
import type { Field } from "../../frameworks/common/documents/field.ts";
import type { Draft } from "./draft.ts";
import type { Keys } from "./report.ts";
import { readSeconds } from "./values.ts";

const RUN_ONCE = "To run it once for each release, set deploy.mode to replicated-job, or await it with service_completed_successfully.";

export function readRestart(draft: Draft, deploy: Keys | undefined): void {
  const { keys } = draft;
  const restart = keys.read("restart", (field) => (field.isEmpty ? undefined : readPolicy(field, ["no", "always", "on-failure", "unless-stopped"])));
  const section = deploy?.object("restart_policy", (policy) => {
    draft.fields["backoffSeconds"] = policy.read("delay", readSeconds);
    for (const key of ["max_attempts", "window"]) policy.withoutEffect(key, "Restarts continue, with a growing delay.");
    return { condition: policy.read("condition", (field) => readPolicy(field, ["none", "on-failure", "any", "always", "unless-stopped"])) };
  });
  const policy = section?.condition ?? restart;
  if (policy !== undefined) applyPolicy(draft, policy);
  // In Docker, the default of `restart` is "no", and the default of `restart_policy.condition` is "any".
  else if (draft.kind !== "step" && section === undefined) draft.fields["restartPolicy"] = "on-failure";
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
  draft.fields["restartPolicy"] = "on-failure";
  if (when === "never") report.warn(field, "the service is started again if it fails, but not after exit code 0", RUN_ONCE);
  else if (field.string().includes(":")) report.warn(field, "the number has no effect", "Restarts continue, with a growing delay.");
}
