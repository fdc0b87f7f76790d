/** Turns each field's name in a valid definition or job into an unknown one. */
import test from "ava";
import * as fc from "fast-check";
import { DocumentError, documentOf } from "../../../src/frameworks/common/documents/document.ts";
import { FIELD_NAMES as JOB_NAMES } from "../../../src/frameworks/cron/jobs/field-names.ts";
import { readJob, readJobs } from "../../../src/frameworks/cron/jobs/read-job.ts";
import { FIELD_NAMES } from "../../../src/frameworks/services/definitions/field-names.ts";
import { readDefinitions } from "../../../src/frameworks/services/definitions/read-definitions.ts";
import { writeApp } from "../../../src/frameworks/services/definitions/write-app.ts";
import { runs } from "../../support/property-runs.ts";

const WEB = {
  id: "web",
  args: ["serve"],
  resourceLimits: { cpus: 2, mem: 256 },
  secrets: { token: { source: "token" } },
  env: { TOKEN: { secret: "token" } },
  fetch: [{ uri: "http://a.example/b", destPath: "b" }],
  networks: [{ mode: "container", name: "cluster" }],
  container: {
    type: "DOCKER",
    docker: { image: "web", parameters: [{ key: "init", value: "true" }] },
    portMappings: [{ containerPort: 80, name: "http" }],
    volumes: [{ containerPath: "/etc/a", hostPath: "/srv/a", mode: "RO" }],
  },
  files: [{ path: "/a", text: "b", mode: "400" }],
  healthChecks: [{ protocol: "COMMAND", command: { value: "test", shell: false, arguments: ["test"] } }],
  readinessChecks: [{ portName: "http", path: "/ready" }],
  routes: [
    { host: "a.example", path: "/a", tls: { secret: "certificate" }, allow: ["10.0.0.0/8"], open: true },
    { publicPort: 7000, port: 81 },
  ],
  allowFrom: [{ owner: "ann", group: "shop" }],
  autoscale: { min: 1, max: 3, requestsPerSecond: 10 },
  canary: { instances: 1, seconds: 60 },
  releaseStep: { cmd: "migrate", timeoutSeconds: 60 },
  upgradeStrategy: { maxSurge: 1, maxUnavailable: 0 },
  unreachableStrategy: { inactiveAfterSeconds: 1, expungeAfterSeconds: 2 },
};
const DATABASE = {
  id: "db",
  cmd: "store",
  portDefinitions: [{ name: "sql", port: 0 }],
  listenPorts: [{ port: 5432, public: false }],
  container: { volumes: [{ containerPath: "data", persistent: { size: 64 } }] },
  durability: { copies: 1, onHostLoss: "recover", keep: { hourly: 1, daily: 2 } },
  primaryCheck: { path: "/primary", portName: "sql" },
  startOrder: "SEQUENTIAL",
};
const JOB = {
  name: "load",
  command: "load",
  shell: false,
  arguments: ["all"],
  schedule: "0 3 * * *",
  scheduleTimeZone: "UTC",
  priority: "batch",
  revocableCpus: true,
  environmentVariables: [{ name: "A", value: "b" }],
  fetch: [{ uri: "http://a.example/b", extract: false }],
  container: {
    image: "load",
    network: "USER",
    networkInfos: [{ name: "cluster", portMappings: [{ hostPort: 0, containerPort: 80 }] }],
    parameters: [{ key: "init", value: "true" }],
    volumes: [{ containerPath: "/a", hostPath: "/b", mode: "RO" }],
  },
};

const readServices = (json: unknown) => readDefinitions(documentOf(json), { isStrict: true });
const withDefaults = (json: object): object => JSON.parse(JSON.stringify(writeApp(readServices(json).apps[0])));
const storedJob = readJob(documentOf(JOB)).spec;

const FORMATS = {
  definition: {
    read: readServices,
    names: FIELD_NAMES,
    samples: [
      { id: "shop", dependencies: ["/base"], groups: [{ id: "a", apps: [WEB, DATABASE] }] },
      withDefaults(WEB),
      { app: withDefaults(DATABASE) },
    ],
  },
  job: { read: (json: unknown) => readJobs(documentOf(json)), names: JOB_NAMES, samples: [{ jobs: [JOB] }, storedJob] },
};

/** The user chooses the keys of these objects. */
const MAPS = new Set(["env", "labels", "secrets"]);

function pathsOf(json: unknown, path: string[] = []): string[][] {
  if (typeof json !== "object" || json === null) return [];
  const hasFields = !Array.isArray(json) && !MAPS.has(path.at(-1));
  return Object.entries(json).flatMap(([key, value]) => [...(hasFields ? [[...path, key]] : []), ...pathsOf(value, [...path, key])]);
}

function renamed(json: object, path: string[], name: string): object {
  const copy = structuredClone(json);
  const parent = path.slice(0, -1).reduce((each, key) => each[key], copy);
  parent[name] = parent[path.at(-1)];
  delete parent[path.at(-1)];
  return copy;
}

for (const [kind, { read, names, samples }] of Object.entries(FORMATS)) {
  const fields = samples.flatMap((json) => pathsOf(json).map((path) => ({ json, path })));
  const refusalOf = (json: object, path: string[], name: string) => {
    try {
      read(renamed(json, path, name));
    } catch (error) {
      if (error instanceof DocumentError) return error;
    }
    return undefined;
  };

  test(`a ${kind} in which any field has an unknown name is refused with that name`, async (t) => {
    for (const json of samples) t.notThrows(() => read(json));
    const unknownName = fc.stringMatching(/^[a-z][A-Za-z_]{0,15}$/).filter((name) => !names.has(name) && name.length > 3);
    const property = fc.property(
      fc.constantFrom(...fields),
      unknownName,
      ({ json, path }, name) => refusalOf(json, path, name)?.message.includes(name) === true,
    );
    await t.notThrowsAsync(fc.assert(property, runs(1_000)));
  });

  test(`a typo in any field of a ${kind} is refused, and the remedy has the right name`, (t) => {
    for (const { json, path } of fields) {
      const [right, wrong] = [path.at(-1), `${path.at(-1)}q`];
      const { message = "", remedy = "" } = refusalOf(json, path, wrong) ?? {};
      t.true(message.includes(wrong) && remedy.includes(right), `${path.join(".")}: ${message}. ${remedy}`);
      t.true(names.has(right), `add ${right} to field-names.ts`);
    }
  });
}
