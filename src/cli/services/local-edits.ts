/** Fails `apply` of a Compose project whose local edits do not arrive, and names the command that sends them. */
import { hasMountAnnotations, isOverwriting, type LeftOutEdits } from "../../core/model/containers/local-mounts.ts";
import type { App } from "../../frameworks/services/definitions/app.ts";
import type { ServiceView } from "../../frameworks/services/views.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { printable } from "../../util/base/printable.ts";
import { shellQuoteIfNeeded as quote } from "../../util/base/shell-quote.ts";
import type { Client } from "../client.ts";
import type { WritablePath } from "../compose/draft.ts";
import type { Translation } from "../compose/translate.ts";
import type { ImageFlags } from "../images/apply-images.ts";
import { deployedUpload } from "../images/provide.ts";
import type { FileFlags } from "./file-options.ts";
import { API, call } from "./requests.ts";

export interface AppliedProject extends Pick<Translation, "group" | "writablePaths"> {
  /** The arguments of `apply`. */
  readonly paths: readonly string[];
  readonly flags: FileFlags & ImageFlags;
}

const WAY_OUT = "To deploy without them, add --no-require-edits.";

/** Refuses a project whose edits are known not to arrive, before anything is uploaded or changed. */
export function refuseUnsentEdits(client: Pick<Client, "note">, project: AppliedProject): void {
  const writablePaths = project.writablePaths.filter(isUnsent);
  if (project.flags.requireEdits === false || writablePaths.length === 0) return;
  for (const line of localEditLines({ ...project, writablePaths }, [])) client.note(printable(line));
  const names = printable(writablePaths.map(({ name }) => name).join(", "));
  throw new MesarchError("conflict", `the local edits to ${names} would be left out, so nothing was changed`, {
    remedy: `See the lines above. ${WAY_OUT}`,
  });
}

function isUnsent({ readError, unsentReason, isTooLarge }: WritablePath): boolean {
  return (readError ?? unsentReason) !== undefined || isTooLarge === true;
}

/** Only an agent can tell whether a container has changed the same files. So this rejects after the rollout, if edits have not arrived. */
export async function noteLocalEdits(client: Client, project: AppliedProject, isRolledOut: boolean): Promise<void> {
  const isRequired = project.flags.requireEdits !== false && project.writablePaths.length > 0;
  const hasMounts = project.group.apps.some(hasAnnotations);
  const path = `${API}/services?${new URLSearchParams({ group: project.group.id })}`;
  // The change has succeeded, whatever happens to this request, but only its response shows that the edits have arrived.
  const onError = (error: unknown): Promise<never> | [] => (isRequired ? Promise.reject(error) : []);
  const views = isRolledOut && hasMounts ? ((await call(client, { path }).catch(onError)) as ServiceView[]) : [];
  const lines = localEditLines(project, views);
  for (const line of lines) client.note(printable(line));
  if (!isRequired || !project.writablePaths.some((each) => isMissing(project, each, views))) return;
  throw new MesarchError("conflict", "the services were updated, but not all local edits are known to have arrived", {
    remedy: `See the lines above. ${WAY_OUT}`,
  });
}

/** A service without started instances gets its edits later. One that runs without reporting them may lack them. */
function isMissing(project: AppliedProject, path: WritablePath, views: readonly ServiceView[]): boolean {
  return path.mounts.some(({ service, target }) => {
    const view = views.find(({ id }) => id === `${project.group.id}/${service}`);
    if (view?.leftOutEdits !== undefined) return view.leftOutEdits.some((edits) => edits.target === target);
    return view !== undefined && view.counts.updated > 0 && describeUnreported(project, path, false) !== undefined;
  });
}

function hasAnnotations({ container }: Partial<App>): boolean {
  const parameters = container?.docker?.parameters;
  // `x-mesarch` can put any empty value here.
  return Array.isArray(parameters) && parameters.some(({ key }) => key === "annotation");
}

/** `views` is empty if the new instances have not started. */
export function localEditLines(project: AppliedProject, views: readonly ServiceView[]): string[] {
  const { group, writablePaths } = project;
  const outdated = views.filter(({ id, app, counts, leftOutEdits }) => {
    const isApplied = group.apps.some((each) => `${group.id}/${String(each["id"])}` === id);
    return isApplied && counts.updated > 0 && leftOutEdits === undefined && hasMountAnnotations(app.container?.docker?.parameters);
  });
  const lines = outdated.map(
    ({ id }) =>
      `warning: the agent of ${id} or the services framework is of an earlier release, which may ignore the owners and modes of local directories, ` +
      `edits to writable ones, and anonymous volumes inside other mounts. Upgrade all hosts, run mesarch service restart ${id}, and apply again.`,
  );
  for (const { name, readError } of writablePaths) {
    if (readError !== undefined) lines.push(`warning: any edits to ${name} were left out: ${readError}. Correct that, and apply again`);
  }
  const unsent = writablePaths.flatMap((path) => {
    const reporting = path.mounts.flatMap(({ service, target }) => {
      const all = views.find(({ id }) => id === `${group.id}/${service}`)?.leftOutEdits;
      return all === undefined ? [] : [all.find((edits) => edits.target === target)];
    });
    const edits = reporting.find((each) => each !== undefined);
    const line = edits === undefined ? describeUnreported(project, path, reporting.length > 0) : describeLeftOut(path, edits);
    if (line === undefined) return [];
    const mayReplaceData = edits?.includesWrites === true || path.hasNoList === true;
    lines.push(mayReplaceData ? `${line}. ${cautionFor(path)}` : line);
    return mayReplaceData || edits?.error !== undefined ? [] : [path.name];
  });
  if (unsent.length === 0) return lines;
  return [...lines, `To send the edits all the same, and keep what the containers have written, run: ${commandFor(project, unsent)}`];
}

function describeUnreported({ group }: AppliedProject, { name, images, unsentReason }: WritablePath, isReported: boolean): string | undefined {
  if (unsentReason !== undefined) return `warning: ${name} has changed here, but its edits were left out, because ${unsentReason}`;
  const next = images && deployedUpload(group, images.next);
  if (isReported || next === undefined || next === images!.deployed || isOverwriting(next)) return undefined;
  return `${name} has changed here. Its edits arrive when its services start, except in the files that a container has changed`;
}

function describeLeftOut({ name, mounts }: WritablePath, { names, count, error, target, includesWrites }: LeftOutEdits): string {
  if (error !== undefined) {
    return `warning: the edits to ${name} were left out: ${error}. Correct that, such as with a larger x-mesarch.size, and restart ${mounts[0]!.service}`;
  }
  const paths = names.map((each) => (each === "." || target.startsWith("/.mesarch/files/") ? name : `${name}/${each}`));
  const more = count > names.length ? ` and ${count - names.length} more` : "";
  if (includesWrites === true) return `warning: these files differ between ${name} and its volume, and were not sent: ${paths.join(", ")}${more}`;
  return `warning: ${name} has changed here, but a container has changed the same files, so these edits were left out: ${paths.join(", ")}${more}`;
}

function cautionFor({ name }: WritablePath): string {
  return (
    "An earlier release has filled the volume, so your edits look the same as a container's data. Send single files with mesarch service cp. " +
    `If no file that differs is data, replace them all with --overwrite ${quote(name)}`
  );
}

function commandFor({ paths, flags }: AppliedProject, names: readonly string[]): string {
  const { var: variables, envFile, profile, projectName, builder } = flags;
  const options = { var: variables, "env-file": envFile, profile, "project-name": projectName, builder, overwrite: names };
  const words = Object.entries(options).flatMap(([option, values]) => [values ?? []].flat().flatMap((value) => [`--${option}`, quote(value)]));
  const switches = (["publish", "build"] as const).filter((option) => flags[option] === true).map((option) => `--${option}`);
  return ["mesarch service apply", ...paths.map(quote), ...switches, ...words].join(" ");
}
