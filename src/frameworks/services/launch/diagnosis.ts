/** The agent reports why an instance's checks fail, and on which ports it listens instead of its own. */
import { CHECK_FAILURE_LABEL, DIAGNOSE_LABEL, HEALTH_FAILURE_LABEL, labelOf, OTHER_PORTS_LABEL } from "../../../core/model/labels.ts";
import type { TaskStatus } from "../../../sdk/index.ts";
import { type App, type Labels, usesHostNetwork } from "../definitions/app.ts";
import { usesImageCheck } from "./image.ts";

/** The values of the agent's labels. Each is empty if there is no such problem. */
export interface Diagnosis {
  readonly healthFailure: string;
  readonly checkFailure: string;
  readonly otherPorts: string;
}

const MAX_LENGTH = 200;

/** A service on the host's network gets a port by default, so without checks and routes it need not use that port. */
export function diagnosisRequestOf(app: App): Labels {
  const uses = app.healthChecks.length + app.readinessChecks.length + (app.routes?.length ?? 0);
  return uses > 0 || usesImageCheck(app) || (!usesHostNetwork(app) && app.ports.length > 0) ? { [DIAGNOSE_LABEL]: "true" } : {};
}

/** Returns undefined if the status has none of the labels, as when the master generated it. */
export function diagnosisOf(status: TaskStatus): Diagnosis | undefined {
  const values = [HEALTH_FAILURE_LABEL, CHECK_FAILURE_LABEL, OTHER_PORTS_LABEL].map((key) => labelOf(status, key)?.slice(0, MAX_LENGTH));
  const [healthFailure = "", checkFailure = "", otherPorts = ""] = values;
  return values.some((value) => value !== undefined) ? { healthFailure, checkFailure, otherPorts } : undefined;
}
