/** Applies a caller's permissions to what the API shows and changes. The masters make each decision. */
import { asAuthor } from "../../../core/model/access/holder.ts";
import { definitionWithoutSecrets } from "../../../core/model/redaction/definitions.ts";
import { type ApiRequest, MesarchError, type OwnedTarget, type Owner, systemClock, type User } from "../../../sdk/index.ts";
import { describeProblem } from "../../common/documents/document.ts";
import { refuseMistakes } from "../../common/documents/mistakes.ts";
import { parseDocumentInSteps } from "../../common/documents/parse.ts";
import type { Log } from "../../common/framework.ts";
import { pacer } from "../../common/machine-runner.ts";
import { inTurns, takeTurn } from "../../common/turns.ts";
import type { SnapshotCache } from "../../common/waiting/snapshot.ts";
import type { Cron } from "../cron.ts";
import { accessRequestOf, type JobSpec, limits } from "../jobs/job.ts";
import { readJob } from "../jobs/read-job.ts";
import { launchRequestOf } from "../jobs/task-info.ts";
import { type ApplyAction, notFound, unknownParent } from "../machine/commands.ts";
import type { JobView } from "../machine/views.ts";
import type { ReadAccess } from "../services-client.ts";

export interface ApiContext {
  readonly cron: Cron;
  /** The URL of this instance, which is the active one. */
  readonly url: string;
  readonly log: Pick<Log, "warn">;
  readonly cluster: SnapshotCache;
  readonly readAccess: ReadAccess;
  /** Asks the masters which principal they trust as the services framework. */
  readonly servicesPrincipal: () => Promise<string>;
  readonly exportFailure?: () => string | undefined;
}

export interface ApplyReport {
  readonly name: string;
  readonly action: ApplyAction;
  readonly nextDueAt?: number | undefined;
  readonly warnings: readonly string[];
  /** This many of the first warnings are about fields of the definition. Absent if there are none. */
  readonly fieldWarnings?: number;
}

/** A job with indentation and comments. Larger bodies would block the event loop while they are parsed. */
const MAX_BODY_BYTES = 2 * limits.definitionBytes;
const MAX_ARGUMENTS_LENGTH = 1_024;
const MAX_KEY_LENGTH = 128;
/** Jobs are checked in batches of this size, with turns of the event loop between them. */
const BATCH = 250;

/** Returns those of the jobs that exist and that the caller may view, without the secrets that it may not read. Default: all, by name. */
export async function visibleJobs({ cron }: ApiContext, user: User, names: readonly string[] = cron.names().sort()): Promise<JobView[]> {
  const [visible, pace] = [[] as JobView[], pacer(systemClock)];
  for (let at = 0; at < names.length; at += BATCH) {
    const jobs = names.slice(at, at + BATCH).flatMap((name) => cron.view(name) ?? []);
    const targets = jobs.map(targetOf);
    const [mayView, mayRead] = await Promise.all([user.may("view", targets), user.may("readSecrets", targets)]);
    for (const [i, job] of jobs.entries()) if (mayView[i]) visible.push(mayRead[i] ? job : { ...job, spec: definitionWithoutSecrets(job.spec) });
    await pace();
  }
  return visible;
}

/** A job that the caller may not view is not found. */
export async function visibleJob(context: ApiContext, user: User, name: string): Promise<JobView> {
  const [job] = await visibleJobs(context, user, [name]);
  if (job === undefined) throw notFound(name);
  return job;
}

/** Runs a command on a job, if the caller may. `change` starts tasks, so the caller must also be able to launch them. */
export async function commandAs<T>(
  context: ApiContext,
  user: User,
  action: "stop" | "change",
  name: string,
  run: (owner: Owner) => Promise<T>,
): Promise<T> {
  const job = context.cron.view(name);
  if (job === undefined || !(await user.may("view", [targetOf(job)]))[0]) throw notFound(name);
  await user.require(action, targetOf(job));
  const owner = action === "change" ? await user.authorizeLaunch({ ...launchRequestOf(job.spec), owner: job.owner }) : job.owner;
  requireUnchanged(context, name, job);
  return run(owner);
}

/** Creates or updates the job in the request's body. `isStrict` refuses unknown fields and invalid values. */
export async function applyAs(
  context: ApiContext,
  request: ApiRequest,
  { isCreateOnly = false, isStrict = false }: { readonly isCreateOnly?: boolean; readonly isStrict?: boolean } = {},
): Promise<ApplyReport> {
  const { cron } = context;
  const { user } = request;
  const { definition, existing, visible, owner, accessWarnings } = await authorizeApply(context, request, isStrict);
  const { name, schedule } = definition.spec;
  await takeTurn();
  // The caller's own job may have appeared meanwhile, by a retry of this request.
  if (cron.view(name)?.owner.principal !== user.principal) requireUnchanged(context, name, existing);
  for (const parent of visible) requireUnchanged(context, parent.name, parent);
  const action = await cron.apply(definition, owner, isCreateOnly, asAuthor(user));
  const { nextDueAt, isPaused, runs = [], warning } = cron.view(name) ?? {};
  const warnings = definition.warnings.map((problem) => `${describeProblem(problem)}. ${problem.remedy}`);
  const fieldWarnings = warnings.length;
  if (warning !== undefined) warnings.push(warning);
  if (schedule !== undefined && nextDueAt === undefined && !isPaused && runs.length === 0) {
    warnings.push("schedule: it has no further due time. Change it, or start the job with mesarch cron run.");
  }
  return { name, action, nextDueAt, warnings: [...warnings, ...accessWarnings], ...(fieldWarnings > 0 && { fieldWarnings }) };
}

interface AuthorizedApply {
  readonly definition: ReturnType<typeof readJob>;
  readonly existing: JobView | undefined;
  /** Its parents. */
  readonly visible: readonly JobView[];
  readonly owner: Owner;
  readonly accessWarnings: readonly string[];
}

/** Reads the job in the request's body, and checks that the caller may apply it. The `planned` parents need not exist. */
export async function authorizeApply(
  context: ApiContext,
  { user, body }: ApiRequest,
  isStrict: boolean,
  planned: readonly string[] = [],
): Promise<AuthorizedApply> {
  const { cron } = context;
  await user.require("change", { owner: { principal: user.principal } });
  if (body.length > MAX_BODY_BYTES) throw new MesarchError("invalid", `the job is larger than ${MAX_BODY_BYTES / 1024} KiB`);
  const definition = readJob(await inTurns(parseDocumentInSteps(body)), (name) => cron.view(name)?.spec);
  if (isStrict) refuseMistakes(definition.warnings);
  const { name, parents = [] } = definition.spec;
  const existing = cron.view(name);
  if (existing !== undefined) await user.require("change", targetOf(existing));
  const visible = await visibleJobs(context, user, parents);
  const hidden = parents.find(
    (parent) => !visible.some((job) => job.name === parent) && !(planned.includes(parent) && cron.view(parent) === undefined),
  );
  if (hidden !== undefined) throw unknownParent(hidden);
  const owner = await user.authorizeLaunch({ ...launchRequestOf(definition.spec), owner: existing?.owner });
  const accessWarnings = await checkAccess(context, definition.spec, (existing?.owner ?? owner).principal);
  return { definition, existing, visible, owner, accessWarnings };
}

/** Refuses a job whose secret is missing, so that a typo is not found by the first run. Returns warnings. */
async function checkAccess({ readAccess }: ApiContext, spec: JobSpec, owner: string): Promise<string[]> {
  const request = accessRequestOf(spec, owner);
  if (request === undefined) return [];
  const result = await readAccess(request);
  if (!(result instanceof MesarchError)) {
    const { warning, groupsWarning } = result;
    return [
      ...(warning === undefined ? [] : [`serviceGroup: no short name resolves, because ${warning}.`]),
      ...(groupsWarning === undefined ? [] : [`serviceGroup: ${groupsWarning}. Name the groups that the job needs in networkGroups.`]),
    ];
  }
  if (result.code === "invalid") throw new MesarchError("invalid", result.message, { remedy: result.remedy });
  return [`its runs will wait for the services framework, which has their secrets and names: ${result.message}.`];
}

/** Starts a run. Requests with the same Idempotency-Key header start one run. */
export function runAs(context: ApiContext, { user, query, headers }: ApiRequest, name: string): Promise<number> {
  const [given, key] = [query.get("arguments")?.trim() || undefined, headers["idempotency-key"]?.toString() || undefined];
  if (given !== undefined && (given.length > MAX_ARGUMENTS_LENGTH || given.includes("\0"))) {
    throw new MesarchError("invalid", `arguments may have at most ${MAX_ARGUMENTS_LENGTH} characters, and no NUL`);
  }
  if ((key?.length ?? 0) > MAX_KEY_LENGTH) throw new MesarchError("invalid", `the idempotency key may have at most ${MAX_KEY_LENGTH} characters`);
  return commandAs(context, user, "change", name, (owner) =>
    context.cron.runNow(name, { key, arguments: given, ...(given !== undefined && { owner }) }),
  );
}

/** A name may have passed to another owner while the masters or the store were asked. */
export function requireUnchanged({ cron }: ApiContext, name: string, checked: JobView | undefined): void {
  const current = cron.view(name);
  if (current?.owner.principal === checked?.owner.principal && current?.spec.runAsUser === checked?.spec.runAsUser) return;
  if (current === undefined) throw notFound(name);
  throw new MesarchError("conflict", `job '${name}' changed while this request was being checked`, { remedy: "Repeat the request." });
}

export function targetOf({ owner, spec }: JobView): OwnedTarget {
  return { owner, user: spec.runAsUser };
}
