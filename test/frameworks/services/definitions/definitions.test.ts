import test from "ava";
import * as fc from "fast-check";
import { Resources } from "../../../../src/core/model/resources/resources.ts";
import { taskError } from "../../../../src/core/validation/task.ts";
import { describeProblem, DocumentError, documentOf } from "../../../../src/frameworks/common/documents/document.ts";
import { parseDocument } from "../../../../src/frameworks/common/documents/parse.ts";
import type { App } from "../../../../src/frameworks/services/definitions/app.ts";
import { readDefinitions, type ReadOptions } from "../../../../src/frameworks/services/definitions/read-definitions.ts";
import { writeApp, writeAppWithLegacyFields } from "../../../../src/frameworks/services/definitions/write-app.ts";
import { assignHostPorts, wantedHostPorts } from "../../../../src/frameworks/services/launch/launch.ts";
import { taskInfoOf } from "../../../../src/frameworks/services/launch/task-info.ts";
import { ContainerInfo_DockerInfo_Network as DockerNetwork, type TaskInfo } from "../../../../src/sdk/index.ts";
import { sameContent } from "../../../../src/util/base/same-content.ts";
import { runs } from "../../../support/property-runs.ts";
import { app } from "../definitions.ts";

const docker = (fields: object, container: object = {}): object => ({ container: { docker: { image: "nginx", ...fields }, ...container } });
const MAPPINGS = [
  { containerPort: 80, name: "web-ui" },
  { containerPort: 0, protocol: "udp,tcp", servicePort: 10_001, labels: { team: "/a:80" } },
];
const SECRETS = { secrets: { token: { source: "/team/token" } } };

/** Forms that real files have. */
const samples: Readonly<Record<string, object>> = {
  "bridge mappings inside docker": docker({
    network: "BRIDGE",
    portMappings: MAPPINGS,
    forcePullImage: true,
    parameters: [{ key: "init", value: true }],
  }),
  "networks and container.portMappings": { ...docker({}, { type: "docker", portMappings: MAPPINGS }), networks: [{ mode: "container/bridge" }] },
  "port definitions beside mappings": {
    ...docker({ network: "BRIDGE", portMappings: MAPPINGS }),
    portDefinitions: [{ port: 10_000 }],
    requirePorts: true,
  },
  "a named network": { ...docker({}, { type: "MESOS", portMappings: [{ containerPort: 80 }] }), networks: [{ name: "overlay" }], healthChecks: [{}] },
  "USER and ipAddress": { ...docker({ network: "USER" }), ipAddress: { networkName: "overlay", groups: [], discovery: { ports: [] } } },
  "the legacy container": { container: { image: "docker:///nginx", options: [] }, ports: [0, 0] },
  "required ports": { portDefinitions: [{ port: 53, protocol: "udp" }, { port: 53 }, { port: 0 }], requirePorts: true },
  "null and empty values": {
    cmd: null,
    args: ["serve"],
    executor: "",
    container: null,
    labels: null,
    storeUrls: [],
    ports: [],
    acceptedResourceRoles: [],
  },
  "numbers as strings": {
    cpus: "0.5",
    instances: "2",
    labels: { on: true },
    constraints: [
      ["hostname", "UNIQUE", ""],
      ["rack", "GROUP_BY", "3"],
    ],
  },
  "a saved response": { version: "2020-01-01T00:00:00.000Z", tasksRunning: 1, deployments: [], unreachableStrategy: { inactiveAfterSeconds: 0 } },
  "persistent volumes": {
    ...docker(
      {},
      {
        volumes: [
          { containerPath: "data", mode: "RW", persistent: { size: 10 } },
          { containerPath: "/data", hostPath: "data" },
        ],
      },
    ),
    residency: { taskLostBehavior: "WAIT_FOREVER", relaunchEscalationTimeoutSeconds: 10 },
    upgradeStrategy: { minimumHealthCapacity: 0.5, maximumOverCapacity: 0 },
  },
  "secrets and files": {
    ...SECRETS,
    env: { TOKEN: { secret: "token" } },
    container: { volumes: [{ containerPath: "token", secret: "token" }] },
    uris: ["file:///a b.tgz"],
    fetch: [{ uri: "https://example.com/run", executable: true }],
    resourceLimits: { cpus: "unlimited", mem: 64 },
  },
  "two health checks": {
    healthChecks: [
      { protocol: "COMMAND", command: { value: "true" } },
      { protocol: "MESOS_HTTPS", path: "ok?x=1", ipProtocol: "IPv4" },
    ],
  },
  "a readiness check": { healthChecks: [{ protocol: "TCP", portName: "default", ignoreHttp1xx: false }], readinessChecks: [{ portName: "default" }] },
};

function read(json: object, options: ReadOptions = {}): ReturnType<typeof readDefinitions> {
  return readDefinitions(parseDocument(JSON.stringify(json)), options);
}

function task(definition: App): TaskInfo {
  const hostPorts = assignHostPorts(
    definition,
    wantedHostPorts(definition).map((port, index) => port || 31_000 + index),
  );
  return taskInfoOf({ app: definition, taskId: "web.1", index: 2, version: "v1", host: "h1", hostPorts, readSecret: () => Buffer.from("x") });
}

function environment(definition: App): Record<string, string | undefined> {
  return Object.fromEntries(task(definition).command!.environment!.variables.map(({ name, value }) => [name, value]));
}

/** The definition survives being written and read, and the master accepts its task. */
function isUsable(definition: App): boolean {
  const copies = [writeApp, writeAppWithLegacyFields].map((write) => read(write(definition)));
  const resources = Resources.parse("cpus:1;ports:[1-65535]");
  const info = { ...task(definition), limits: {} };
  const error = resources.ok ? taskError(info, resources.value, { agentId: "", role: "*" }) : resources.error;
  if (error !== undefined) throw new Error(error);
  return copies.every(({ apps }) => sameContent(apps, [definition]));
}

for (const [name, fields] of Object.entries(samples)) {
  test(`${name}: accepted without a warning, and written back`, (t) => {
    const { apps, warnings } = read({ id: "web", cmd: "serve", mem: 32, ...fields });
    t.deepEqual(warnings, []);
    t.true(isUsable(apps[0]!));
    t.deepEqual(read(writeAppWithLegacyFields(apps[0]!)).warnings, []);
  });
}

test("a definition has Marathon's defaults", (t) => {
  t.like(read({ id: "web/", cmd: "serve", healthChecks: [{ path: "/ok" }] }).apps[0], {
    ...{ id: "/web", instances: 1, cpus: 1, mem: 128, networks: [{ mode: "host" }], ports: [{ name: "default", hostPort: 0 }] },
    healthChecks: [{ protocol: "HTTP", portIndex: 0, gracePeriodSeconds: 300, intervalSeconds: 60, timeoutSeconds: 20, maxConsecutiveFailures: 3 }],
    upgradeStrategy: { minimumHealthCapacity: 1, maximumOverCapacity: 1 },
  });
});

test("both network forms give the same definition", (t) => {
  const [old, current] = [docker({ network: "BRIDGE", portMappings: MAPPINGS }), samples["networks and container.portMappings"]].map(app);
  t.true(sameContent(old, current));
});

test("a task on a bridge has Marathon's variables, mappings, and checks on its container port", (t) => {
  const definition = app({
    ...docker({ network: "BRIDGE", portMappings: MAPPINGS }),
    id: "shop/web",
    labels: { "my.team": "a" },
    healthChecks: [{}],
  });
  t.like(environment(definition), {
    ...{ HOST: "h1", MESOS_TASK_ID: "web.1", MESARCH_INSTANCE_INDEX: "2", MARATHON_APP_ID: "/shop/web", MARATHON_APP_VERSION: "v1" },
    ...{ MARATHON_APP_DOCKER_IMAGE: "nginx", MARATHON_APP_RESOURCE_MEM: "32.0", MARATHON_APP_LABELS: "MY_TEAM", MARATHON_APP_LABEL_MY_TEAM: "a" },
    ...{ PORT: "31000", PORTS: "31000,31001", PORT0: "31000", PORT1: "31001", PORT_80: "31000", PORT_WEB_UI: "31000" },
  });
  const portMappings = [
    { hostPort: 31_000, containerPort: 80, protocol: "tcp" },
    { hostPort: 31_001, containerPort: 31_001, protocol: "udp" },
    { hostPort: 31_001, containerPort: 31_001, protocol: "tcp" },
  ];
  t.like(task(definition), {
    name: "web.shop",
    container: { docker: { network: DockerNetwork.BRIDGE, portMappings } },
    healthCheck: { http: { port: 80 } },
  });
});

test("a port is a host port only with requirePorts", (t) => {
  t.is(environment(app({ ports: [8080] }))["PORT_8080"], "31000");
  t.is(environment(app(samples["required ports"]))["PORTS"], "53,53,31001");
});

test("args name the program, unless there is an image", (t) => {
  t.like(task(app({ cmd: null, args: ["serve", "-v"] })), {
    command: { shell: false, value: "serve", arguments: ["serve", "-v"] },
    container: undefined,
  });
  t.like(task(app({ cmd: null, args: ["-v"], ...docker({}) })).command, { shell: false, value: undefined, arguments: ["-v"] });
});

test("groups are flattened, and relative ids and dependencies are resolved", (t) => {
  const { apps, groups } = read({
    id: "shop",
    groups: [{ id: "front", dependencies: ["../data"], apps: [{ id: "web", cmd: "a", dependencies: ["cache"] }] }],
  });
  t.like(groups, [
    { id: "/shop", dependencies: [] },
    { id: "/shop/front", dependencies: ["/shop/data"] },
  ]);
  t.like(apps, [{ id: "/shop/front/web", dependencies: ["/shop/front/cache"] }]);
});

test("a list, and the saved responses of Marathon, are read as their apps", (t) => {
  const web = { id: "web", cmd: "a" };
  for (const json of [[web], { app: web }, { apps: [web] }]) t.like(read(json), { apps: [{ id: "/web" }], groups: [] });
});

test("a partial update keeps other fields, and replaces other forms of the given ones", (t) => {
  const current = app({ id: "shop/web", env: { A: "1" }, ...samples["networks and container.portMappings"] });
  const update = (json: object): App => read(json, { id: "/shop/web", current: () => current }).apps[0]!;
  t.true(sameContent(update({ instances: 5, env: null }), { ...current, instances: 5 }));
  t.like(update({ id: "web", args: ["b"], ...docker({ network: "HOST" }) }), { cmd: undefined, networks: [{ mode: "host" }], env: { A: "1" } });
  t.throws(() => update({ id: "other" }), { message: /id: differs from \/shop\/web/ });
});

test("unknown and misplaced fields are warnings with their positions", (t) => {
  const text = "id: web\nforcePullImage: true\nhealthCheck: []\ncontainer:\n  docker:\n    image: nginx\n    cmd: serve\n";
  t.deepEqual(
    readDefinitions(parseDocument(text)).warnings.map((warning) => `${describeProblem(warning)}. ${warning.remedy}`),
    [
      "line 2, column 17: forcePullImage: has no effect here. Move it to container.docker.",
      "line 7, column 10: container.docker.cmd: has no effect here. Move it to the top level of the definition.",
      "line 3, column 1: healthCheck: is unknown and has no effect. Did you mean healthChecks?",
    ],
  );
});

const volume = (fields: object): object => ({ container: { volumes: [{ containerPath: "data", ...fields }] } });
const refusals: [field: string, fields: object, remedy: RegExp][] = [
  ["id", { id: "My_App" }, /Use "\/my-app"/],
  ["", { containers: [{}] }, /service of its own/],
  ["", { cmd: "" }, /Add cmd/],
  ["args", { args: ["a"] }, /shell command/],
  ["mem", { mem: "512M" }, /without a unit/],
  ["instances", { instances: 1.5 }, /fraction/],
  ["executor", { executor: "/bin/mine" }, /cmd or args/],
  ["labels.mesarch.owner", { labels: { "mesarch.owner": "root" } }, /Rename/],
  ["env.A.secret", { env: { A: { secret: "constructor" } } }, /Add "secrets"/],
  ["constraints[0][2]", { constraints: [["rack", "LIKE", "(a)\\1"]] }, /RE2/],
  ["constraints[0]", { constraints: ["hostname", "UNIQUE"] }, /as a list/],
  ["container.docker.image", docker({ image: "" }), /Add it/],
  ["container.docker", { ...docker({ pullConfig: { secret: "token" } }), ...SECRETS }, /MESOS/],
  ["container.volumes[0].external", volume({ external: { name: "a", provider: "dvdi" } }), /persistent volume/],
  ["container.volumes[0].containerPath", volume({ containerPath: "/data", persistent: { size: 1 } }), /second volume/],
  ["upgradeStrategy.maximumOverCapacity", { ...volume({ persistent: { size: 1 } }), upgradeStrategy: { maximumOverCapacity: 1 } }, /Set it to 0/],
  ["networks", { ...docker({ network: "HOST" }), networks: [{ mode: "container/bridge" }] }, /only networks/],
  ["portDefinitions[1]", { portDefinitions: [{ name: "a" }, { name: "a" }] }, /Change or remove/],
  ["healthChecks[0].portIndex", { healthChecks: [{ portIndex: 1 }] }, /Add the port/],
  ["healthChecks[2]", { healthChecks: [{}, {}, {}] }, /COMMAND/],
  ["", { env: { A: "x".repeat(40_000), B: "x".repeat(40_000) } }, /fetch/],
];
for (const [field, fields, remedy] of refusals) {
  test(`${JSON.stringify(fields).slice(0, 100)} is refused with its field, position and remedy`, (t) => {
    const { problem } = t.throws(() => read({ id: "web", cmd: "serve", ...fields }), { instanceOf: DocumentError });
    t.like(problem, { field, position: { line: 1 } });
    t.regex(problem.remedy, remedy);
  });
}

/** Replaces the value at one place in a copy of `json`. The numbers choose the way there. */
function replaced(json: unknown, way: readonly number[], value: unknown): unknown {
  const [step, ...rest] = way;
  if (step === undefined || typeof json !== "object" || json === null || Object.keys(json).length === 0) return value;
  const key = Object.keys(json)[step % Object.keys(json).length]!;
  return Object.assign(Array.isArray(json) ? [...json] : { ...json }, { [key]: replaced((json as Record<string, unknown>)[key], rest, value) });
}

test("with any value in any place, a definition is either refused or usable", async (t) => {
  const complete = Object.values(samples).flatMap((fields) => [{ id: "web", cmd: "serve", mem: 32, ...fields }, writeApp(app(fields))]);
  const values = fc.oneof(fc.jsonValue({ maxDepth: 2 }), fc.constantFrom(0, 1, 80, "", " ", "host", "MESOS", [], {}, [{}], null, true, "__proto__"));
  const property = fc.property(fc.constantFrom(...complete), fc.array(fc.nat(100), { minLength: 1, maxLength: 5 }), values, (json, way, value) => {
    let apps: readonly App[];
    try {
      ({ apps } = readDefinitions(documentOf(replaced(json, way, value))));
    } catch (error) {
      return error instanceof DocumentError;
    }
    return apps.every(isUsable);
  });
  await t.notThrowsAsync(fc.assert(property, runs(2_000)));
});
