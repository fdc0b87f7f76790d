/** Turns the key `build` into the arguments of a program that builds images. */
import { resolve } from "node:path";
import type { Field } from "../../frameworks/common/documents/field.ts";
import { fieldAt } from "../../frameworks/services/definitions/field-paths.ts";
import type { Draft } from "./draft.ts";
import { defaultImageName, isTag } from "./image-names.ts";
import { type Build, localArchiveOf } from "./local-images.ts";
import { entriesOf, entryOf, isNull, type Keys, type Report } from "./report.ts";
import { localPath } from "./sources.ts";
import { readText } from "./values.ts";

const REMOTE = /^(?:[a-z][a-z0-9+-]*:\/\/|git@)/;
const SERVICE = "service:";
const SECRET_VARIABLE = /^--secret=id=[^,]*,env=(.*)/;

/** Problems go to `report`, which may differ from the project's. */
export function readBuild(draft: Draft, field: Field, report: Report): Build {
  return report.object(field, (keys) => {
    const given = keys.get("context");
    const context = locationOf(given ?? field, given?.string() ?? ".");
    const dockerfile = keys.get("dockerfile")?.string();
    const file = dockerfile === undefined || REMOTE.test(context) ? dockerfile : resolve(context, dockerfile);
    const inline = keys.read("dockerfile_inline", readText);
    if (file !== undefined && inline !== undefined) field.refuse("has both dockerfile and dockerfile_inline", "Remove one of them.");
    const options = [...(file === undefined ? [] : [`--file=${file}`]), ...optionsOf(draft, keys, report)];
    const names = options.flatMap((option) => SECRET_VARIABLE.exec(option)?.[1] ?? []);
    const environment = Object.fromEntries(names.map((name) => [name, draft.project.variables.get(name)]));
    const serviceContexts = Object.fromEntries(serviceContextsOf(draft).map(([name, entry]) => [name, imageOfContext(draft, entry)]));
    keys.list("tags", (entry) => isTag(entry.string()) || draft.project.report.warn(entry, "has no effect", "Write a name such as shop/web:1."));
    return { context, options, environment, serviceContexts, dockerfile: inline, platform: draft.keys.get("platform")?.string() };
  });
}

/** The entries of `additional_contexts` that have the form `service:NAME`. */
export function serviceContextsOf({ keys }: Draft): [context: string, entry: Field, service: string][] {
  const field = fieldAt(keys.self, "build.additional_contexts");
  return (field?.node.kind === "object" ? entriesOf(field) : []).flatMap(([name, entry]) => {
    const text = entry.node.kind === "scalar" ? String(entry.node.value) : "";
    return text.startsWith(SERVICE) ? [[name, entry, text.slice(SERVICE.length)]] : [];
  });
}

function imageOfContext({ project }: Draft, entry: Field): string {
  const name = entry.string().slice(SERVICE.length);
  const service = entryOf(project.keys.require("services"), name);
  if (service === undefined) return entry.refuse(`there is no service ${name}`, "Correct the name.");
  const image = fieldAt(service, "image")?.string();
  if (image !== undefined && localArchiveOf(image) !== undefined) entry.refuse(`the image of ${name} is an archive`, "Name a service with build.");
  return image ?? defaultImageName(project, name);
}

function optionsOf(draft: Draft, keys: Keys, report: Report): string[] {
  const { variables } = draft.project;
  const single = (key: string): string[] => keys.read(key, (field) => [`--${key.replace("_", "-")}=${readText(field)}`]) ?? [];
  const flag = (key: string): string[] => (keys.flag(key) === true ? [`--${key.replace("_", "-")}`] : []);
  const assignments = (key: string, option: string, valueOf: (field: Field, name: string) => string | undefined): string[] =>
    (keys.read(key, entriesOf) ?? []).flatMap(([name, field]) => {
      const value = report.attempt(() => valueOf(field, name));
      return value === undefined ? [] : [`${option}=${name}=${value}`];
    });
  // These only speed up or describe the result, or choose other platforms than the cluster's.
  keys.ignore("cache_from", "cache_to", "platforms", "provenance", "sbom", "isolation");
  for (const key of ["privileged", "entitlements", "ulimits"]) keys.unsupported(key, "Build the image yourself, and name its archive in image.");
  return [
    ...["target", "network", "shm_size"].flatMap(single),
    ...["no_cache", "pull"].flatMap(flag),
    ...assignments("args", "--build-arg", (field, name) => (isNull(field) ? variables.get(name) : readText(field))),
    ...assignments("labels", "--label", (field) => (isNull(field) ? "" : readText(field))),
    ...assignments("additional_contexts", "--build-context", readContext),
    ...keys.list("extra_hosts", (entry) => `--add-host=${entry.string().replace("=", ":")}`),
    ...keys.list("ssh", (entry) => `--ssh=${entry.string()}`),
    ...keys.list("secrets", (entry) => secretOption(draft, entry, report)),
  ];
}

function readContext(field: Field): string | undefined {
  return field.string().startsWith(SERVICE) ? undefined : locationOf(field, field.string());
}

function locationOf(field: Field, text: string): string {
  return REMOTE.test(text) ? text : resolve(localPath(field, text));
}

function secretOption(draft: Draft, entry: Field, report: Report): string {
  const readLongForm = (keys: Keys): [source: Field, target: Field | undefined] => {
    keys.ignore("uid", "gid", "mode");
    return [keys.require("source"), keys.get("target")];
  };
  const [source, target] = entry.node.kind === "object" ? report.object(entry, readLongForm) : [entry];
  const declared = new Map(entriesOf(draft.declared("secrets", source)));
  const [file, variable] = [declared.get("file"), declared.get("environment")];
  const origin = file === undefined ? variable && `env=${variable.string()}` : `src=${resolve(localPath(file))}`;
  return `--secret=id=${(target ?? source).string()},${origin ?? source.refuse("is not on this machine", "Give it a file or a variable.")}`;
}
