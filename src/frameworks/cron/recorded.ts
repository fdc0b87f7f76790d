/** Wraps the commands of users, so that their entries in the history of changes are stored with the job (31.3). */
import { historyWrites } from "../common/change-history.ts";
import { changedFields } from "./jobs/changed-fields.ts";
import { principalOf, type State } from "./machine/state.ts";

/** A command that leaves the job as it was has no entry, so neither has one that is repeated after a lost response. */
export function recorded<T>(verb: string, name: string, run: (state: State) => T): (state: State) => T {
  return (state) => {
    const existing = state.jobs.get(name);
    const [definition, before] = [existing?.definition, JSON.stringify(existing)];
    const wasPaused = existing?.state.isPaused;
    const result = run(state);
    const current = state.jobs.get(name);
    const job = current ?? existing;
    if (job === undefined || JSON.stringify(current) === before) return result;
    const fields: string[] = definition === undefined ? [] : changedFields(definition.spec, job.definition.spec);
    if (verb === "update" && wasPaused === !job.state.isPaused) fields.push("disabled");
    const action = `job.${existing === undefined ? "create" : verb}`;
    state.save(job, ...historyWrites([{ action, subject: name, owner: principalOf(job), fields }]));
    return result;
  };
}
