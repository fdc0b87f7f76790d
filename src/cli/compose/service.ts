/** Translates one service of a Compose file into a definition. */
import { DocumentError, documentOf, type DocumentNode, plainValueOf, type Problem } from "../../frameworks/common/documents/document.ts";
import { Field } from "../../frameworks/common/documents/field.ts";
import type { App } from "../../frameworks/services/definitions/app.ts";
import { fieldAt } from "../../frameworks/services/definitions/field-paths.ts";
import { protectionGaps } from "../../frameworks/services/definitions/protection-gaps.ts";
import { readApp } from "../../frameworks/services/definitions/read-app.ts";
import type { Json } from "../../frameworks/services/definitions/write-app.ts";
import { checkLaunchable } from "../../frameworks/services/launch/launchable.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { readMode, readPlacement, readUpdates } from "./deploy.ts";
import type { Draft } from "./draft.ts";
import { readFileReferences } from "./files.ts";
import { readHealthCheck } from "./health.ts";
import { merge } from "./merge.ts";
import { readNetwork, scopeNames } from "./networks.ts";
import { readParameters } from "./parameters.ts";
import { readImage } from "./image.ts";
import { readProcess } from "./process.ts";
import { readPorts } from "./publish.ts";
import { Keys, type Report } from "./report.ts";
import { readResources } from "./resources.ts";
import { readRestart } from "./restart.ts";
import { chooseStableAddresses } from "./stable-addresses.ts";
import { addVolumes } from "./volumes.ts";

/** The fields that `x-mesarch` cannot set, each with the Compose key that does. */
const COMPOSE_KEYS: Readonly<Record<string, string>> = {
  id: "the service's name",
  args: "command",
  instances: "deploy.replicas",
  everyHost: "deploy.mode",
  cpus: "deploy.resources",
  mem: "deploy.resources",
  resourceLimits: "deploy.resources",
  container: "image, volumes and ports",
  networkGroups: "networks",
  aliasGroups: "networks",
  links: "links",
  networks: "the top-level x-mesarch.network",
};

/** Reads how many instances the service has, which decides where its volumes are stored. Returns the keys of `deploy`. */
export function readDeploy(draft: Draft): Keys | undefined {
  return draft.check(() => {
    const deploy = draft.keys.read("deploy", (field) => new Keys(field, draft.project.report));
    readMode(draft, deploy);
    return deploy;
  });
}

export function translateService(draft: Draft, deploy: Keys | undefined): Json {
  const { keys, project } = draft;
  const errorsBefore = project.report.errors.length;
  const image = readImage(draft);
  readProcess(draft);
  readParameters(draft);
  readResources(draft, deploy);
  readRestart(draft, deploy);
  deploy?.object("placement", (placement) => readPlacement(draft, placement));
  readNetwork(draft);
  chooseStableAddresses(draft);
  scopeNames(draft);
  addVolumes(draft);
  readFileReferences(draft, "configs");
  readFileReferences(draft, "secrets");
  const portMappings = readPorts(draft);
  readImageUse(draft);
  readRestOfDeploy(draft, deploy);
  const extension = keys.read("x-mesarch", (field) => readExtension(draft, field));
  keys.refuseUnknown();

  const { fields, parameters, volumes, files, constraints, aliases } = draft;
  const translated = documentOf(
    withoutEmpty({
      id: draft.id,
      container: withoutEmpty({ docker: withoutEmpty({ ...image, parameters }), volumes, portMappings }),
      ...fields,
      aliases: [...aliases.keys()],
      constraints,
      files,
      secrets: Object.fromEntries(files.flatMap(({ secret }) => (secret === undefined ? [] : [[secret, { source: secret }]]))),
    }),
  );
  const definition = (extension && merge(translated, extension, [])) ?? translated;
  if (!draft.hasErrors && project.report.errors.length === errorsBefore) validate(draft, definition);
  return plainValueOf(definition) as Json;
}

/** Checks in `x-mesarch` replace that of the image. A step has neither checks nor volumes. */
function readImageUse({ keys, fields, kind }: Draft): void {
  const { healthChecks, imageHealthCheck = true } = keys.object("healthcheck", readHealthCheck) ?? {};
  fields["healthChecks"] = healthChecks;
  if (kind === "step") return;
  const hasSettings = Object.values(imageHealthCheck).some((value) => value !== undefined);
  const isUsed = imageHealthCheck !== false && fieldAt(keys.self, "x-mesarch.healthChecks") === undefined;
  fields["imageHealthCheck"] = isUsed && (hasSettings ? imageHealthCheck : true);
  fields["imageVolumes"] ??= true;
}

function readRestOfDeploy(draft: Draft, deploy: Keys | undefined): void {
  const update = deploy?.read("update_config", (field) => new Keys(field, draft.project.report));
  readUpdates(draft, update);
  update?.refuseUnknown();
  deploy?.withoutEffect("rollback_config", "A rollback follows the update_config of the version that it restores.");
  deploy?.withoutEffect("labels", "Move them to the service's labels.");
  const mode = deploy?.read("endpoint_mode", (field) => field.oneOf(["vip", "dnsrr"]));
  const isStable = draft.fields["stableAddresses"] === true;
  if (mode === "vip" && !isStable) deploy?.withoutEffect("endpoint_mode", "The service's name resolves to the addresses of its instances.");
  if (mode === "dnsrr" && isStable) deploy?.withoutEffect("endpoint_mode", `The addresses of its instances have the name tasks.${draft.id}.`);
  deploy?.refuseUnknown();
}

/** Returns the fields of `x-mesarch` to merge into the definition. Its routes have been read with the ports, and a guest's holder has its durability. */
function readExtension({ project, fields }: Draft, field: Field): DocumentNode {
  project.report.refuseJoinedKeys(field);
  const entries = field.entries(Infinity).filter(([name]) => name !== "routes" && !(name === "durability" && "volumesFrom" in fields));
  for (const [name, value] of entries) {
    if (Object.hasOwn(COMPOSE_KEYS, name)) project.report.refuse(value, "cannot be set here", `Use ${COMPOSE_KEYS[name]}.`);
  }
  return {
    kind: "object",
    position: undefined,
    entries: new Map(entries.map(([name, { node }]) => [name, { keyPosition: node.position, value: node }])),
  };
}

/** An empty `routes` or `portDefinitions` differs from none. */
function withoutEmpty(fields: Json): Json {
  const isEmpty = (value: unknown): boolean => typeof value === "object" && value !== null && Object.keys(value).length === 0;
  return Object.fromEntries(Object.entries(fields).filter(([name, value]) => name === "routes" || name === "portDefinitions" || !isEmpty(value)));
}

/** Applies the framework's own checks, so that their errors have positions. Only the values from `x-mesarch` have one of their own. */
function validate({ keys: { self }, project }: Draft, definition: DocumentNode): void {
  const field = new Field(definition);
  const located = (problem: Problem): Problem =>
    problem.position === undefined
      ? { ...problem, field: self.path, position: self.node.position, message: `in its translation, ${problem.field} ${problem.message}` }
      : { ...problem, field: `${self.path}.x-mesarch.${problem.field}` };
  try {
    const app = readApp(field, `/${project.name}`);
    refuseGaps(self, project.report, app);
    checkLaunchable(app, () => new Uint8Array());
  } catch (error) {
    if (error instanceof DocumentError) project.report.addError(located(error.problem));
    else if (error instanceof MesarchError) project.report.refuse(self, error.message, error.remedy ?? "");
    else throw error;
  }
  for (const warning of field.warnings) {
    if (warning.position === undefined || warning.isAdvice) project.report.warnings.push(located(warning));
    else project.report.addError(located(warning));
  }
}

/** Reports each gap at the key from which it comes. Only `outbound` has a source outside `x-mesarch`. */
function refuseGaps(service: Field, report: Report, app: App): void {
  for (const { field, route, message, remedy } of protectionGaps(app)) {
    const source = fieldAt(service, `x-mesarch.${field}`);
    if (source === undefined) report.refuse(fieldAt(service, "networks") ?? service, `internal: true ${message}`, remedy);
    else report.refuse(route === undefined ? source : source.list(Infinity)[app.routes!.indexOf(route)]!, message, remedy);
  }
}
