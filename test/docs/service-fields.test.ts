/** docs/reference/service-fields.md has the fields that the reader of definitions asks for, with the defaults that it gives them. */
import { isDeepStrictEqual } from "node:util";
import test from "ava";
import { serviceFieldRows } from "../../scripts/docs/service-fields.ts";
import { DocumentError, documentOf, plainValueOf } from "../../src/frameworks/common/documents/document.ts";
import { Field, Fields } from "../../src/frameworks/common/documents/field.ts";
import { parseDocument } from "../../src/frameworks/common/documents/parse.ts";
import { DEFAULT_SCALE_DOWN_DELAY_SECONDS, DEFAULT_WARMUP_SECONDS } from "../../src/frameworks/services/definitions/autoscale.ts";
import { readApp } from "../../src/frameworks/services/definitions/read-app.ts";
import { writeApp } from "../../src/frameworks/services/definitions/write-app.ts";
import { missingFrom, readReference, rowsOf } from "./reference-page.ts";

const page = readReference("service-fields.md");
const command = { value: "x", shell: false, arguments: ["x"] };
// An object without any field counts as absent, so this one and `pullConfig` have one besides the required field.
const docker = { image: "x", privileged: false };
const secrets = { NAME: { source: "x" } };
const volumes = [{ containerPath: "data", persistent: { size: 1 } }];
const backup = { repository: "s3:https://s3.example/bucket", secrets: { password: "x", accessKeyId: "x", secretAccessKey: "x" } };

/** Together they have every kind of nested object. A default is checked in the first one that can have the field. */
const SAMPLES = [
  {},
  {
    secrets,
    env: { NAME: { secret: "NAME" } },
    fetch: [{ uri: "x" }],
    templates: [
      { path: "x", text: "x" },
      { env: "X", text: "x" },
    ],
  },
  { resourceLimits: {}, upgradeStrategy: {}, unreachableStrategy: {}, residency: {}, imageHealthCheck: {}, imageVolumes: {} },
  { autoscale: { max: 2, cpuPercent: 50 }, releaseStep: { cmd: "x" }, canary: {}, allowFrom: [{ owner: "x", group: "x" }] },
  { portDefinitions: [{}, { name: "http-api" }], healthChecks: [{}], readinessChecks: [{}] },
  { healthChecks: [{ command }], primaryCheck: { path: "/" } },
  { primaryCheck: { command } },
  {
    routes: [
      { host: "a.example", tls: { secret: "x" }, basicAuth: { secret: "x" } },
      { host: "a.example", path: "/x", stripPrefix: true },
    ],
  },
  { listenPorts: [{ port: 1, public: true }] },
  { container: { docker: { ...docker, parameters: [{ key: "x" }] } }, loopbackPorts: [{ port: 1, service: "x" }] },
  {
    container: { docker },
    files: [
      { path: "/x", text: "x" },
      { path: "/y", base64: "eA==" },
    ],
  },
  { secrets, container: { type: "MESOS", docker: { ...docker, pullConfig: { secret: "NAME", unknown: 1 } } } },
  { container: { image: "docker:///x", portMappings: [{}] } },
  { container: { docker, volumes: [...volumes, { containerPath: "/x", hostPath: "/x" }, { containerPath: "/y", image: "x" }] } },
  { container: { volumes }, durability: { keep: {}, backup: { ...backup, keep: { last: 1, daily: 1 } } } },
  { networks: [{ name: "x" }] },
  { ipAddress: { networkName: "x", discovery: { ports: [] } } },
].map((fields) => ({ id: "/web", cmd: "x", ...fields }));

/** The framework applies these defaults when it uses the definition. */
const LATE_DEFAULTS = { "autoscale.scaleDownDelaySeconds": DEFAULT_SCALE_DOWN_DELAY_SECONDS, "autoscale.warmupSeconds": DEFAULT_WARMUP_SECONDS };

/** Returns undefined if the definition is refused. */
function read(definition: object) {
  try {
    return JSON.parse(JSON.stringify(writeApp(readApp(new Field(documentOf(definition)), "/"))));
  } catch (error) {
    if (error instanceof DocumentError) return undefined;
    throw error;
  }
}

const keysOf = (path: string): string[] => path.match(/[^.[\]]+/g);
const nameOf = (path: string): string => path.replaceAll(/\[\d*\]/g, "");
const valueAt = (root: object, path: string) => keysOf(path).reduce((value, key) => value?.[key], root);

function withValue(sample: object, path: string, value: unknown): object {
  const copy = structuredClone(sample);
  const keys = keysOf(path);
  keys.slice(0, -1).reduce((parent, key) => parent[key], copy)[keys.at(-1)] = value;
  return JSON.parse(JSON.stringify(copy));
}

/** The readers ask for every field that they know, whether or not the definition has it. A misplaced field only gets a warning. */
function pathsAskedOf(definition: object): string[] {
  const paths = new Set<string>();
  const { get, ignore, misplaced } = Fields.prototype;
  const record = ({ self }: Fields, name: string) => paths.add(self.path === "" ? name : `${self.path}.${name}`);
  Object.assign(Fields.prototype, {
    get(name) {
      record(this, name);
      return get.call(this, name);
    },
    ignore(...names) {
      for (const name of names) record(this, name);
      ignore.apply(this, names);
    },
    misplaced() {},
  });
  try {
    read(definition);
  } finally {
    Object.assign(Fields.prototype, { get, ignore, misplaced });
  }
  return [...paths];
}

const places = Map.groupBy(
  SAMPLES.flatMap((sample) => pathsAskedOf(sample).map((path) => ({ sample, path }))),
  ({ path }) => nameOf(path),
);

/** The page's fields by their full names, each with the text of its default. The tables of the last section have no defaults. */
function documentedFields(text: string): Map<string, string | undefined> {
  const sections = text.split(/^(?=##+ )/m).flatMap((section) => {
    const [, field, stated = "required"] = /^### `(\w+)`\n\n(?:Required|Default: (.*?))\.\n/.exec(section) ?? [];
    const rows = rowsOf(section, "field");
    if (field === undefined) return rows.flatMap(({ names }) => names.map((name) => [nameOf(name), undefined]));
    return [[field, stated], ...rows.flatMap(({ names, cells }) => names.map((name) => [`${field}.${nameOf(name)}`, cells[0]]))];
  });
  return new Map(sections);
}

/** A default is checked if it is "required" or "none", or begins with a value in backticks. Any other text describes a rule. */
function isRightDefault(name: string, stated: string): boolean {
  const cases = places.get(name).map((place) => ({ ...place, without: read(withValue(place.sample, place.path, undefined)) }));
  if (stated === "required") return cases.every(({ without }) => without === undefined);
  const optional = cases.filter(({ without }) => without !== undefined);
  if (stated === "none") {
    // Some fields are one of several alternatives, so that no definition can only lack them.
    const value = optional.length === 0 ? undefined : valueAt(optional[0].without, optional[0].path);
    return [undefined, [], {}].some((empty) => isDeepStrictEqual(value, empty));
  }
  const [, literal] = /^`([^`]+)`/.exec(stated) ?? [];
  if (literal === undefined) return true;
  const { value } = plainValueOf(parseDocument(`value: ${literal}`));
  if (name in LATE_DEFAULTS) return value === LATE_DEFAULTS[name];
  const results = optional.map(({ sample, path, without }) => ({ without, given: read(withValue(sample, path, value)) }));
  const first = results.find(({ given }) => given !== undefined);
  return first !== undefined && isDeepStrictEqual(first.given, first.without);
}

function wrongDefaults(text: string): string[] {
  const stated = [...documentedFields(text)].filter(([name, value]) => value !== undefined && places.has(name));
  return stated.filter(([name, value]) => !isRightDefault(name, value)).map(([name]) => name);
}

test("the reference of fields states which changes restart instances", (t) => {
  const headings = "## Some\n\n### `cpus`\n\n### `spread`\n\n### `durability`\n\n## None\n";
  t.deepEqual(serviceFieldRows(headings), [["Some", "[`cpus`](#cpus), [`durability`](#durability)+ (some changes)", "[`spread`](#spread)+"]]);
});

test("the reference of fields has every field of a service, and no others", (t) => {
  t.deepEqual(
    SAMPLES.filter((sample) => read(sample) === undefined),
    [],
  );
  const documented = [...documentedFields(page).keys()];
  t.deepEqual(missingFrom(documented, places.keys()), [], "describe these fields in the page");
  t.deepEqual(missingFrom(places.keys(), documented), [], "remove these fields from the page, or add their object to SAMPLES");
});

test("every field that holds an object is in a sample, so that its own fields are found", (t) => {
  const nested = [...places.values()].flatMap(([{ sample, path }]) =>
    [{ x: 1 }, [{ x: 1 }]].flatMap((value) =>
      pathsAskedOf(withValue(sample, path, value)).filter((each) => nameOf(each).startsWith(`${nameOf(path)}.`)),
    ),
  );
  // The page describes the older place of port mappings only once. Some readers ask for an unknown field in order to refuse it.
  const names = nested.map((path) => nameOf(path).replace("docker.portMappings.", "portMappings.")).filter((name) => !/\.x(?:\.|$)/.test(name));
  t.deepEqual(missingFrom(places.keys(), names), [], "add these to SAMPLES");
});

test("the reference of fields states the defaults that definitions get", (t) => {
  t.deepEqual(wrongDefaults(page), []);
});

test("a wrong default in the reference of fields is noticed", (t) => {
  const section = (name: string, stated: string, rows: string = ""): string =>
    `### \`${name}\`\n\nDefault: ${stated}.\n\n| field | default | meaning |\n| --- | --- | --- |\n${rows}\n`;
  const wrong = [
    section("mem", "`256`"),
    section("cpus", "none"),
    section("spread", "`false`"),
    section("durability", "none", "| `copies` | required | x |\n| `backup.mem` | `512` | x |\n"),
  ];
  t.deepEqual(wrongDefaults(wrong.join("")), ["mem", "cpus", "spread", "durability.copies", "durability.backup.mem"]);
});
