/** Declarations of the ports that a program on the host's network chooses itself. */
import test from "ava";
import { buildTask, checkExtras } from "../../../../src/cli/run/task-options.ts";
import { declaredPortsOf, hasEarlierDefinition } from "../../../../src/core/model/network/public-ports.ts";
import { privilegesOf } from "../../../../src/frameworks/services/definitions/privileges.ts";
import { taskInfoOf } from "../../../../src/frameworks/services/launch/task-info.ts";
import { translate } from "../../../cli/compose/project.ts";
import { app } from "../definitions.ts";

const HTTPS = { port: 443, public: true };

test("listenPorts must say whether each port is public, once, and needs the host's network", (t) => {
  const refuses = (fields: object, message: RegExp): unknown => t.throws(() => app(fields), { message });
  refuses({ listenPorts: [{ port: 443 }] }, /public/);
  refuses({ listenPorts: [{ ...HTTPS, port: 0 }] }, /port/);
  refuses({ listenPorts: [{ ...HTTPS, endPort: 80 }] }, /endPort/);
  refuses({ listenPorts: [HTTPS, { port: 400, endPort: 500, protocol: "udp,tcp", public: false }] }, /repeats a port of an earlier entry/);
  refuses({ listenPorts: [HTTPS], portDefinitions: [{ port: 443 }], requirePorts: true }, /repeats a port of portDefinitions/);
  refuses({ listenPorts: [HTTPS], networks: [{ mode: "container/bridge" }] }, /needs the host's network/);
  t.is(app({ listenPorts: [HTTPS, { ...HTTPS, protocol: "udp" }] }).listenPorts!.length, 2);
});

test("a public entry is a privilege of that service, which a deploy token cannot add", (t) => {
  const added = (entry: object): string[] => [
    ...new Set(privilegesOf(app({ listenPorts: [entry] }), "/web")).difference(new Set(privilegesOf(app(), "/web"))),
  ];
  t.deepEqual([added(HTTPS), added({ ...HTTPS, public: false })], [["the public port 443/tcp for /web"], []]);
});

test("19.6 a one-off command is closed, whatever its service's definition says", (t) => {
  for (const definition of [app({ listenPorts: [HTTPS] }), { ...app(), opensAllPorts: true } as const]) {
    const launch = { app: definition, taskId: "a", index: 0, version: "", host: "", hostPorts: [31_000] };
    const task = taskInfoOf(launch as never, "/web (one-off command)");
    t.deepEqual([declaredPortsOf(task, "services", []), hasEarlierDefinition(task)], [[], false]);
  }
});

test("with network_mode: host, only the entries with x-mesarch.public become listenPorts", (t) => {
  const web = (ports: string) => translate(`services:\n  web: { image: a, network_mode: host, ports: [${ports}] }`, { publishes: true }).apps.web;
  const entries = [
    '"8080:8080"',
    "{ target: 443, x-mesarch: { public: true } }",
    "{ target: 5432, x-mesarch: { public: false } }",
    "{ target: 50000-50100, protocol: udp, x-mesarch: { public: true } }",
  ];
  t.like(web(entries.join(", ")).listenPorts, [
    { port: 443, protocol: "tcp", public: true },
    { port: 5432, public: false },
    { port: 50_000, endPort: 50_100, protocol: "udp", public: true },
  ]);
  t.is(web(entries[0]!).listenPorts, undefined);
  t.throws(() => web("{ target: 80, published: 8080, x-mesarch: { public: true } }"), { message: /cannot map a port/ });
});

test("mesarch run --public-port declares valid ports, on the host's network", (t) => {
  const task = buildTask({ command: "true" }, { publicPorts: ["443", "53/udp"] }, []);
  t.deepEqual(declaredPortsOf(task, "", []), [
    { begin: 53, end: 53, protocol: "udp" },
    { begin: 443, end: 443, protocol: "tcp" },
  ]);
  for (const port of ["0", "65536", "90-80", "80/sctp", "80,81", ""]) {
    t.throws(() => checkExtras({}, { publicPorts: [port] }), { message: /must be a port or a range/ });
  }
  t.throws(() => checkExtras({ container: { network: "bridge" } }, { publicPorts: ["443"] }), { message: /needs the host's network/ });
});
