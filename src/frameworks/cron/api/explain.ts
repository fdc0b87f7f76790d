/** Explains from the state of the cluster why runs wait, and warns of a job that no agent can run. */
import { Resources } from "../../../core/model/resources/resources.ts";
import type { User } from "../../../sdk/index.ts";
import { inTurns } from "../../common/turns.ts";
import { describeFor, LAUNCH_PENDING } from "../../common/waiting/describe.ts";
import { type Explanation, withRemedy } from "../../common/waiting/explanation.ts";
import { Trial } from "../../common/waiting/trial.ts";
import { withHealth } from "../health.ts";
import type { JobView } from "../machine/views.ts";
import type { ApiContext } from "./access.ts";

/** One request explains at most this many jobs. The others keep the task tracker's reason. */
const MAX_EXPLAINED = 50;

export async function explainJobs<View extends JobView>({ cron, cluster }: ApiContext, user: User, views: readonly View[]): Promise<View[]> {
  const waiting = views.filter((view) => view.runs.some(({ needsAgent }) => needsAgent) || wasMissed(view));
  const snapshot = waiting.length === 0 ? undefined : await cluster.read();
  if (snapshot === undefined) return [...views];
  const trial = new Trial(snapshot);
  const explained = new Map<View, View>();
  for (const view of waiting.slice(0, MAX_EXPLAINED)) {
    const outcome = await inTurns(trial.place(cron.demandOf(view.spec), 0));
    if (outcome === "unknown") break;
    const explanation = outcome === "fits" ? undefined : await describeFor(user, outcome);
    const runs = view.runs.map((run) => (run.needsAgent === true ? { ...run, message: LAUNCH_PENDING, ...explanation } : run));
    const warning = explanation !== undefined && wasMissed(view) ? warningOf(explanation) : view.warning;
    explained.set(view, withHealth({ ...view, runs, warning }));
  }
  return views.map((view) => explained.get(view) ?? view);
}

/** Running tasks are ignored, because they may have ended when the job is due. */
export async function placementWarnings({ cron, cluster }: ApiContext, user: User, name: string): Promise<string[]> {
  const spec = cron.view(name)?.spec;
  const snapshot = await cluster.read();
  if (spec === undefined || snapshot === undefined) return [];
  const agents = snapshot.agents.map((agent) => ({ ...agent, used: Resources.none }));
  const quotas = snapshot.quotas.map((quota) => ({ ...quota, consumed: {}, guarantees: {} }));
  const outcome = await inTurns(new Trial({ ...snapshot, agents, quotas }).place(cron.demandOf(spec), 0));
  return typeof outcome === "string" ? [] : [warningOf(await describeFor(user, outcome))];
}

function wasMissed({ runs, last }: JobView): boolean {
  return runs.length === 0 && last?.outcome === "missed";
}

function warningOf(explanation: Explanation): string {
  return `its runs would wait: ${withRemedy(explanation)}`;
}
