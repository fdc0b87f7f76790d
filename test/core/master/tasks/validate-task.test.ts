import test from "ava";
import { Resources } from "../../../../src/core/model/resources/resources.ts";
import { taskError } from "../../../../src/core/validation/task.ts";
import {
  CheckInfo_Type,
  type ContainerInfo,
  ContainerInfo_Type,
  type Environment_Variable,
  type Secret,
  type TaskInfo,
  Value_Type,
} from "../../../../src/wire/gen/mesos/v1/mesos.ts";
import { scalar, task } from "../kit/framework-double.ts";

function errorOf(more: Partial<TaskInfo>): string | undefined {
  const info = { ...task("t1", "a1"), ...more };
  const resources = Resources.fromMesos(info.resources);
  return taskError(info, resources.ok ? resources.value : Resources.none, { agentId: "a1", role: "web" });
}

test("a command task is valid; so are a container without image (S7), a limit and a long grace", (t) => {
  t.is(errorOf({}), undefined);
  t.is(errorOf({ container: { type: ContainerInfo_Type.MESOS, volumes: [], networkInfos: [] } }), undefined);
  t.is(errorOf({ container: hostVolume(1) }), undefined);
  t.is(errorOf({ container: driverVolume("/srv") }), undefined, "an absolute path is a host path, regardless of the driver");
  t.is(errorOf({ limits: { cpus: { value: Infinity }, mem: { value: 128 } } }), undefined);
  t.is(errorOf({ killPolicy: { gracePeriod: { nanoseconds: 10n ** 15n } } }), undefined);
  t.is(errorOf({ command: { value: "/bin/true", shell: false, uris: [], arguments: [] } }), undefined);
});

const hostVolume = (mode: 1 | 2): ContainerInfo => ({
  type: ContainerInfo_Type.MESOS,
  volumes: [{ containerPath: "/mnt", mode: 1, source: { type: 4, hostPath: { path: "/srv", mountPropagation: { mode } } } }],
  networkInfos: [],
});

const driverVolume = (hostPath: string): ContainerInfo => ({
  type: ContainerInfo_Type.DOCKER,
  docker: { image: "app", volumeDriver: "rexray", portMappings: [], parameters: [] },
  volumes: [{ containerPath: "/data", hostPath, mode: 1 }],
  networkInfos: [],
});

const command = { value: "x", uris: [], arguments: [] };
const secretVariable = (more: Partial<Environment_Variable>): Partial<TaskInfo> => ({
  command: { ...command, environment: { variables: [{ name: "A", type: 2, ...more }] } },
});
const secretVolume = (secret: Secret): Partial<TaskInfo> => ({
  container: { type: ContainerInfo_Type.MESOS, volumes: [{ containerPath: "key", mode: 2, source: { type: 3, secret } }], networkInfos: [] },
});

test("secrets given by value are valid", (t) => {
  const secret = { type: 2, value: { data: Buffer.from("geheim ✓") } } as const;
  t.is(errorOf(secretVariable({ secret })), undefined);
  t.is(errorOf(secretVolume(secret)), undefined);
});

const invalid: readonly (readonly [string, Partial<TaskInfo>, RegExp])[] = [
  ["1: an empty id", { taskId: { value: "" } }, /must not be empty/],
  ["1: an id of 256 bytes", { taskId: { value: "ä".repeat(128) } }, /longer than 255/],
  ["1: '..' as id", { taskId: { value: ".." } }, /disallowed/],
  ["1: no id", { taskId: undefined }, /must not be empty/],
  ["3: another agent", { agentId: { value: "a2" } }, /agent 'a1' is expected/],
  ["4: a negative grace", { killPolicy: { gracePeriod: { nanoseconds: -1n } } }, /non-negative/],
  ["5: a negative completion time", { maxCompletionTime: { nanoseconds: -1n } }, /non-negative/],
  ["6: a check without type", { check: {} }, /must specify 'type'/],
  ["6: a check without the field for its type", { check: { type: CheckInfo_Type.TCP } }, /expecting 'tcp'/],
  ["6: a check with negative times", { check: { type: CheckInfo_Type.TCP, tcp: { port: 1 }, delaySeconds: -1 } }, /negative/],
  ["7: a health check with an unsupported scheme", { healthCheck: { http: { port: 1, scheme: "ftp", statuses: [] } } }, /scheme/],
  ["7: a health check with a relative path", { healthCheck: { http: { port: 1, path: "x", statuses: [] } } }, /begin with/],
  ["7: an empty health check", { healthCheck: {} }, /must specify 'type'/],
  ["8: no resources", { resources: [] }, /no resources/],
  ["8: resources of another allocation role", { resources: [{ ...scalar("cpus", 1), allocationInfo: { role: "db" } }] }, /allocated to role 'db'/],
  ["9: a variable without value", { command: { ...command, environment: { variables: [{ name: "A" }] } } }, /must have a value/],
  [
    "9: too many secrets in variables",
    {
      command: {
        value: "true",
        environment: { variables: Array(257).fill({ name: "A", type: 2, secret: { type: 2, value: { data: Buffer.of(65) } } }) },
      },
    } as never,
    /No more than 256 secrets/,
  ],
  [
    "10: too many secrets in volumes",
    {
      container: {
        type: 2,
        volumes: Array(257).fill({ containerPath: "key", mode: 2, source: { type: 3, secret: { type: 2, value: { data: Buffer.of(65) } } } }),
        networkInfos: [],
      },
    } as never,
    /No more than 256 secrets/,
  ],
  [
    "10: too many image credentials in the deprecated form",
    {
      container: {
        type: 2,
        volumes: Array(257).fill({
          containerPath: "a",
          mode: 2,
          image: { type: 2, docker: { name: "a", credential: { principal: "a", secret: "b" } } },
        }),
        networkInfos: [],
      },
    } as never,
    /No more than 256 secrets/,
  ],
  ["9: a secret variable without a secret", secretVariable({}), /must have a secret set/],
  ["9: a secret given by reference", secretVariable({ secret: { type: 1, reference: { name: "A" } } }), /only secrets of type VALUE/],
  ["9: a secret variable that contains NUL", secretVariable({ secret: { type: 2, value: { data: Uint8Array.of(65, 0) } } }), /NUL/],
  ["10: a volume from a secret given by reference", secretVolume({ type: 1, reference: { name: "A" } }), /only secrets of type VALUE/],
  ["9: a shell command without a value", { command: { uris: [], arguments: [] } }, /no value/],
  ["10: a Docker container", { container: { type: ContainerInfo_Type.DOCKER, volumes: [], networkInfos: [] } }, /Docker/],
  ["10: bidirectional mount propagation", { container: hostVolume(2) }, /BIDIRECTIONAL is not supported/],
  ["10: a named seccomp profile", { container: { ...hostVolume(1), linuxInfo: { seccomp: { profileName: "strict" } } } }, /Seccomp/],
  ["10: a volume that a driver provides", { container: driverVolume("data") }, /'volume_driver' are not supported/],
  ["11: a limit for disk", { limits: { disk: { value: 1 } } }, /'cpus' and 'mem' only/],
  ["11: a limit below the request", { limits: { mem: { value: 64 } } }, /below its request/],
  ["11: a limit for a resource that is not requested", { limits: { mem: { value: 64 } }, resources: [scalar("cpus", 1)] }, /does not request/],
  ["12: neither command nor executor", { command: undefined }, /exactly one/],
  ["12: both command and executor", { executor: { executorId: { value: "e" }, resources: [] } }, /exactly one/],
  [
    "13: the default executor, without a group",
    { command: undefined, executor: { executorId: { value: "e" }, type: 1, resources: [] } },
    /must be CUSTOM/,
  ],
];
for (const [what, more, message] of invalid) {
  test(`Mesos 7.1 ${what}`, (t) => t.regex(errorOf(more) ?? "", message));
}

test("Mesos 7.1, 8: malformed resources are rejected when they are parsed", (t) => {
  t.false(Resources.fromMesos([scalar("cpus", -1)]).ok);
  t.false(Resources.fromMesos([scalar("gpus", 0.5)]).ok);
  t.false(Resources.fromMesos([{ name: "cpus", type: Value_Type.RANGES, scalar: { value: 1 }, reservations: [] }]).ok);
});
