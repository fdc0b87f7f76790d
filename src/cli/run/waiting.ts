/** Reports why a task of `mesarch run` has no agent yet, and ends the wait when it takes too long. */
import { attributesFromMesos } from "../../core/model/attributes.ts";
import { tryingLastChoice } from "../../frameworks/common/placement/last-choice.ts";
import { firstObstacle } from "../../frameworks/common/placement/rule.ts";
import { networkRules } from "../../frameworks/common/placement/rules.ts";
import { runToEnd } from "../../frameworks/common/steps.ts";
import { constraintObstacle, type Demand, type Obstacle } from "../../frameworks/common/waiting/demand.ts";
import { describe } from "../../frameworks/common/waiting/describe.ts";
import type { ClusterSnapshot } from "../../frameworks/common/waiting/snapshot.ts";
import { Trial } from "../../frameworks/common/waiting/trial.ts";
import { delay } from "../../util/async/abort.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { formatDuration } from "../../util/base/units.ts";
import type { Offer, TaskInfo } from "../../wire/gen/mesos/v1/mesos.ts";
import { claimOf } from "./claim.ts";
import { type Constraint, satisfies } from "./constraints.ts";

export interface RunRequest extends Pick<Demand, "role" | "ports"> {
  readonly constraints: readonly Constraint[];
}

export interface Waiting extends RunRequest {
  /** Returns a task that has no agent, if there is one. */
  readonly next: () => TaskInfo | undefined;
  /** Returns the agents to consider, or the reason why there is none. */
  readonly cluster: () => Promise<ClusterSnapshot | string>;
  /** Default: no limit. */
  readonly waitMs?: number | undefined;
  readonly note: (line: string) => void;
  readonly signal: AbortSignal;
}

interface Reason {
  readonly message: string;
  readonly remedy?: string;
}

const FIRST_CHECK_MS = 1_000;
const CHECK_MS = 10_000;
const HAS_ROOM = "an agent has room for it, but the master has not assigned that room to it yet";

/** Reports the reason after a second, and again when it changes. Rejects with "timed_out" after `waitMs`, and with the signal's reason. */
export async function watchPlaces(options: Waiting): Promise<never> {
  const { next, cluster, waitMs = Infinity, note, signal } = options;
  let since = performance.now();
  let shown = "";
  for (let pauseMs = FIRST_CHECK_MS; ; pauseMs = CHECK_MS) {
    await delay(Math.max(1, Math.min(pauseMs, since + waitMs - performance.now())), signal);
    const task = next();
    if (task === undefined) {
      since = performance.now();
      continue;
    }
    const snapshot = await cluster().catch((error: unknown) => (error as Error).message);
    const { message, remedy }: Reason = typeof snapshot === "string" ? { message: snapshot } : whyWaiting(task, options, snapshot);
    if (next() === undefined) continue;
    if (message !== shown) note(`waiting: ${message}${remedy ? `\n  ${remedy}` : ""}`);
    shown = message;
    if (performance.now() - since >= waitMs) {
      throw new MesarchError("timed_out", `the task could not be placed within ${formatDuration(waitMs)}: ${message}`, { remedy });
    }
  }
}

/** The masters have left out of the snapshot what the user may not see. */
export function whyWaiting(task: TaskInfo, { role, ports, constraints }: RunRequest, snapshot: ClusterSnapshot): Reason {
  const scalars = task.resources.filter(({ scalar }) => scalar !== undefined);
  const rules: Demand["rules"] = (offer) => unmetConstraint(offer, constraints) ?? firstObstacle(networkRules(task.container?.networkInfos), offer);
  const makesClaim = claimOf(constraints) !== undefined;
  const outcome = runToEnd(new Trial(snapshot).place(tryingLastChoice({ role, priority: task.priority, makesClaim, ports, scalars, rules }), 0));
  return typeof outcome === "string" ? { message: HAS_ROOM } : describe(outcome);
}

function unmetConstraint(offer: Offer, constraints: readonly Constraint[]): Obstacle | undefined {
  const attributes = attributesFromMesos(offer.attributes);
  const agent = { hostname: offer.hostname ?? "", attributes: attributes.ok ? attributes.value : [] };
  const unmet = constraints.find((constraint) => !satisfies(agent, [constraint]));
  return unmet && constraintObstacle(unmet, offer);
}
