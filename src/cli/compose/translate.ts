/** Translates a Compose project into a group of services. The result depends only on the arguments. */
import { basename, dirname } from "node:path";
import { CLUSTER_NETWORK } from "../../core/model/network/cluster-network.ts";
import { Field } from "../../frameworks/common/documents/field.ts";
import type { App } from "../../frameworks/services/definitions/app.ts";
import { fieldAt } from "../../frameworks/services/definitions/field-paths.ts";
import { limits } from "../../frameworks/services/definitions/limits.ts";
import type { Json } from "../../frameworks/services/definitions/write-app.ts";
import { readDependencies } from "./dependencies.ts";
import { describeDifferences } from "./differences.ts";
import { Draft, type Project } from "./draft.ts";
import { linkBuilds } from "./image.ts";
import type { Variables } from "./interpolate.ts";
import { Loader } from "./load.ts";
import { withLoopbackPorts } from "./loopback-ports.ts";
import { reportNameDifferences } from "./name-differences.ts";
import { readNetworks, warnUnlessIsolated } from "./network-groups.ts";
import { checkFixedAddresses } from "./networks.ts";
import { refuseOtherProject } from "./project-name.ts";
import { planPorts } from "./publish.ts";
import { entriesOf, Keys, Report } from "./report.ts";
import { readDeploy, translateService } from "./service.ts";
import type { LocalFiles, SourceFile } from "./sources.ts";
import { hasOldDefaults } from "./stable-addresses.ts";
import { holderDefinition, planStorage } from "./storage.ts";
import { idPartOf, readMebibytes } from "./values.ts";
import { keptImagesOf } from "./kept-images.ts";

export interface ComposeInput
  extends Pick<Project, "publishes" | "httpsRefusal" | "isLocal" | "overwrite" | "prunes" | "newVolumes">, Omit<LocalFiles, "directory"> {
  /** Later files override earlier ones. Relative paths begin at the directory of the first. */
  readonly files: readonly SourceFile[];
  /** These replace `.env`. */
  readonly envFiles: readonly SourceFile[];
  readonly environment: Variables;
  readonly projectName: string | undefined;
  /** The name of the first file's directory, which is the project's default name. */
  readonly directoryName: string;
  readonly profiles: readonly string[];
  /** The definitions that the project has in the cluster. They decide what must stay as it is. */
  readonly deployed?: readonly App[] | undefined;
  /** The last definitions of its removed services whose volumes are kept. */
  readonly kept?: readonly App[] | undefined;
  /** `--differences`: also name the differences from Docker that the deployed services have already. */
  readonly repeatsDifferences?: boolean | undefined;
  /** Undefined if the cluster is not known. */
  readonly isIsolated?: boolean | undefined;
}

export interface Translation extends Pick<Project, "httpPorts" | "localImages" | "writablePaths"> {
  /** A group, as `mesarch service apply` reads it from a file. */
  readonly group: { readonly id: string; readonly apps: readonly Json[] };
  /** These must be stored before the group is applied. */
  readonly secrets: ReadonlyMap<string, Uint8Array>;
  /** The ids of the services that keep their deployed images. */
  readonly keptImages: readonly string[];
  /** The ids of the deployed services that the files have in other profiles, and of their holders. `--prune` must not remove them. */
  readonly spared: readonly string[];
  /** The ids of the services whose `imageVolumes` is written in the files. Only that lets an update delete data that is not kept yet. */
  readonly chosenImageVolumes: readonly string[];
  /** Whether a service uses the network `cluster` without the file asking for it. */
  readonly needsClusterNetwork: boolean;
  /** The defaults that were chosen, and what is public and private. */
  readonly notes: readonly string[];
  /** The intended differences from Docker that `warnings` does not name. */
  readonly differences: readonly string[];
  readonly warnings: readonly string[];
}

/** Throws "invalid" with the problems of the project. */
export function translateCompose(input: ComposeInput): Translation {
  const report = new Report();
  const { root, name, isNameChosen, variables } = load(input, report);
  // Without any services, the cause is a syntax error, or the file has another format.
  if (!root.has("services")) {
    if (report.errors.length === 0) report.refuse(root, "there are no services", "Indent them below a top-level key services.");
    report.check();
  }
  const keys = new Keys(root, report);
  const settings = keys.object("x-mesarch", (own) => ({
    role: own.get("role")?.string(),
    network: own.get("network")?.string(),
    stableAddresses: own.flag("stableAddresses"),
    defaultMemReservation: own.read("defaultMemReservation", readMebibytes) || undefined,
  }));
  const network = settings?.network ?? CLUSTER_NETWORK;
  const networks = readNetworks(keys, { name, dockerName: variables.get("COMPOSE_PROJECT_NAME")! }, report);
  warnUnlessIsolated(keys, report, input.isIsolated, network === CLUSTER_NETWORK);
  keys.unsupported("models", "Run the model's server as a service.");
  keys.ignore("version", "name", "include", "services", "volumes", "configs", "secrets");
  keys.refuseUnknown();
  const deployed = new Map([...(input.kept ?? []), ...(input.deployed ?? [])].map((app) => [basename(app.id), app]));
  const listed = new Set<string>();
  const project: Project = {
    ...input,
    name,
    keys,
    variables,
    local: localFilesOf(input),
    report,
    network,
    networks,
    deployed,
    kept: new Set(input.kept).intersection(new Set(deployed.values())),
    listed,
    stableAddresses: settings?.stableAddresses,
    defaultMemReservation: settings?.defaultMemReservation,
    hasOldDefaults: hasOldDefaults(deployed, settings?.stableAddresses),
    secrets: new Map(),
    localImages: new Map(),
    writablePaths: [],
    portUsers: new Map(),
    fixedAddresses: new Map(),
    httpPorts: new Set(),
  };
  const profiles = input.profiles.length > 0 ? input.profiles : (variables.get("COMPOSE_PROFILES") ?? "").split(",").map((each) => each.trim());
  const all = keys.read("services", (field) => draftsOf(project, field)) ?? [];
  for (const { id } of all) listed.add(id);
  const active = all.filter((draft) => isActive(draft, profiles));
  if (active.length === 0) report.refuse(keys.require("services"), "no service is active", "Define one, or enable its profile with --profile.");
  readDependencies(new Map(active.map((draft) => [draft.name, draft])));
  for (const draft of active) draft.fields["role"] = settings?.role;
  const deploys = active.map(readDeploy);
  const inactive = all.filter((draft) => !active.includes(draft) && draft.deployed !== undefined && !project.kept.has(draft.deployed));
  const holders = planStorage(project, active, inactive, input.deployed !== undefined);
  if (!isNameChosen) refuseOtherProject(project, active);
  planPorts(active);
  const services = active.map((draft, index) => translateService(draft, deploys[index]));
  reportNameDifferences(active);
  linkBuilds(project, all, active);
  checkFixedAddresses(project, services);
  report.check();
  const apps = [...withLoopbackPorts(active, services), ...holders.map((holder) => holderDefinition(holder, settings?.role))];
  return {
    group: { id: `/${name}`, apps },
    secrets: project.secrets,
    httpPorts: project.httpPorts,
    localImages: project.localImages,
    writablePaths: project.writablePaths,
    keptImages: keptImagesOf(`/${name}`, active, services),
    spared: [...new Set(inactive.flatMap(({ deployed: app }) => [app!.id, app!.volumesFrom ?? []].flat()))],
    chosenImageVolumes: active.flatMap(({ id, keys: own }) => (fieldAt(own.self, "x-mesarch.imageVolumes") === undefined ? [] : [`/${name}/${id}`])),
    needsClusterNetwork: settings?.network === undefined && active.some((draft) => draft.network === "project"),
    notes: notesOf(all),
    differences: describeDifferences(
      active,
      input.repeatsDifferences === true ? [] : (input.deployed ?? []).filter(({ id }) => listed.has(basename(id))),
    ),
    warnings: report.describeWarnings(),
  };
}

/** Returns undefined if the files give no valid name. */
export function groupIdOf(input: ComposeInput): string | undefined {
  const { name } = load(input, new Report());
  return name === "" ? undefined : `/${name}`;
}

function localFilesOf({ files, read, stat }: ComposeInput): LocalFiles {
  return { directory: dirname(files[0]!.path), read, stat };
}

interface LoadedFiles {
  readonly root: Field;
  readonly name: string;
  /** False if the name is only that of the directory. */
  readonly isNameChosen: boolean;
  readonly variables: Variables;
}

function load(input: ComposeInput, report: Report): LoadedFiles {
  const local = localFilesOf(input);
  const loader = new Loader(local, report);
  const { directory } = local;
  const variables = loader.variables(directory, input.envFiles, input.environment);
  const scope = { directory, variables, depth: 0 };
  // The files can use the name as a variable, so a first pass finds it. The second one reports the problems.
  const documents = input.files.flatMap((file) => new Loader(local, new Report(Infinity)).documentsOf(file, scope));
  const written = documents.flatMap((document) => fieldAt(document, "name") ?? []).at(-1);
  const given = input.projectName ?? (variables.get("COMPOSE_PROJECT_NAME") || report.attempt(() => written?.string()) || undefined);
  const chosen = given ?? input.directoryName;
  variables.set("COMPOSE_PROJECT_NAME", chosen.toLowerCase().replaceAll(/[^\w-]/g, ""));
  const root = new Field(loader.load(input.files, scope));
  const name = idPartOf(chosen);
  if (name === "" || name.length > 63) {
    report.refuse(written ?? root, `${JSON.stringify(chosen)} cannot name a project`, "Give --project-name up to 63 letters, digits and dashes.");
  }
  return { root, name, isNameChosen: given !== undefined, variables };
}

function draftsOf(project: Project, services: Field): Draft[] {
  const entries = entriesOf(services);
  if (entries.length >= limits.appsPerDocument) services.refuse(`has ${limits.appsPerDocument} or more entries`, "Split the project.");
  const names = new Map<string, string>();
  return entries.flatMap(([name, field]) => {
    const id = idPartOf(name);
    if (names.has(id)) project.report.refuse(field, `would get the same id as ${names.get(id)}`, "Rename one of them.");
    names.set(id, name);
    return project.report.attempt(() => new Draft(project, name, new Keys(field, project.report))) ?? [];
  });
}

function isActive(draft: Draft, enabled: readonly string[]): boolean {
  const profiles = draft.keys.list("profiles", (entry) => entry.string());
  if (profiles.length === 0 || ["*", ...profiles].some((profile) => enabled.includes(profile))) return true;
  draft.notes.push(`left out without --profile ${profiles[0]}`);
  return false;
}

/** Services with the same note share a line. Sorting brings the defaults, the private ports and the public ones together. */
function notesOf(drafts: readonly Draft[]): string[] {
  const notes = drafts.flatMap(({ name, notes: own }) => Array.from(new Set(own), (text) => ({ name, text })));
  const byText = Map.groupBy(notes, ({ text }) => text);
  return [...byText.keys()].sort().map((text) => `${Array.from(byText.get(text)!, ({ name }) => name).join(", ")}: ${text}`);
}
