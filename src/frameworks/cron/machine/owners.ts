/** Changes the owner of jobs, or its rights. The API checks the permissions. */
import { MesarchError, type Owner } from "../../../sdk/index.ts";
import { link, unlink } from "./dependencies.ts";
import { childrenOf } from "./parents.ts";
import { type DefinitionRecord, keys } from "./records.ts";
import { reviewRun, withdraw } from "./runs.ts";
import { activeRunsOf, type Job, principalOf, type State } from "./state.ts";

/** For a definition with the same `spec`. Runs that have not been launched get the new owner. */
export function storeDefinition(state: State, job: Job, definition: DefinitionRecord): void {
  const runs = activeRunsOf(state, job);
  for (const active of runs) {
    state.usage.addRun(principalOf(job), -1);
    state.usage.addRun(definition.owner.principal, 1);
    if (active.run.launch === undefined) withdraw(state, active);
  }
  state.usage.removeJob(job);
  unlink(state, job.definition);
  job.definition = definition;
  link(state, definition);
  state.usage.updateJob(job);
  state.save(job, { key: keys.job(job.name), value: JSON.stringify(definition), secret: true });
  for (const active of runs) reviewRun(state, active);
}

/** Throws if a job that stays would lose its parent. */
export function checkTransfer(state: State, jobs: readonly Job[], to: string): void {
  const names = new Set(jobs.map(({ name }) => name));
  for (const job of jobs.filter((each) => principalOf(each) !== to)) {
    state.usage.checkDefinition(undefined, { ...job.definition, owner: { principal: to } });
    const child = childrenOf(state, job)
      ?.values()
      .find((name) => !names.has(name));
    if (child !== undefined) throw new MesarchError("conflict", `job '${child}' depends on '${job.name}'`, { remedy: `Add --job ${child}.` });
  }
}

/** `moved` names all jobs of the transfer. Each job is one write, so repeating the command completes it after a takeover. */
export function transferJob(state: State, job: Job, owner: Owner, moved: ReadonlySet<string>): void {
  const { spec, parentOwners } = job.definition;
  const parents = spec.parents?.map((name, i) => (moved.has(name) ? owner.principal : parentOwners![i]!));
  storeDefinition(state, job, { ...job.definition, owner, parentOwners: parents });
}
