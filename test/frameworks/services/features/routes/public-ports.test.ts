import test from "ava";
import { buildTask, parsePorts } from "../../../../../src/cli/run/task-options.ts";
import { privatePortsOf } from "../../../../../src/core/model/network/private-ports.ts";
import { documentOf } from "../../../../../src/frameworks/common/documents/document.ts";
import { Field } from "../../../../../src/frameworks/common/documents/field.ts";
import { definitionJson } from "../../../../../src/frameworks/services/api/marathon-json.ts";
import { differences, needsRestart } from "../../../../../src/frameworks/services/definitions/difference.ts";
import { readApp } from "../../../../../src/frameworks/services/definitions/read-app.ts";
import { readSavedApp } from "../../../../../src/frameworks/services/definitions/saved-app.ts";
import { writeApp } from "../../../../../src/frameworks/services/definitions/write-app.ts";
import { launchRequestOf } from "../../../../../src/frameworks/services/launch/task-info.ts";
import { translate } from "../../../../cli/compose/project.ts";

const read = (more: object) => readApp(new Field(documentOf({ id: "/a", cmd: "true", ...more })), "/");
const inNetwork = (...portMappings: object[]) => ({ networks: [{ name: "cluster" }], container: { portMappings } });
const resources = [{ name: "ports", ranges: { range: [{ begin: 31_000n, end: 31_001n }] } }] as any;

test("19.6 only the public port of a definition is left open, also after it was written and read", (t) => {
  const onHost = { portDefinitions: [{ port: 0, public: true }, { port: 0 }] };
  for (const definition of [onHost, inNetwork({ containerPort: 80, hostPort: 0, public: true }, { containerPort: 81, hostPort: 0 })]) {
    const { task } = launchRequestOf(read(JSON.parse(JSON.stringify(writeApp(read(definition))))));
    t.deepEqual(privatePortsOf([{ ...task, resources }]), [{ begin: 31_001, end: 31_001 }]);
  }
});

test("public: false changes nothing, and public: true replaces the instances", (t) => {
  const [plain, closed, open] = [{}, { public: false }, { public: true }].map((port) => read({ portDefinitions: [port] }));
  t.deepEqual(differences(plain!, closed!), []);
  t.false("public" in closed!.ports[0]!);
  t.true(needsRestart(plain!, open!));
});

test("/v2 omits public, and a response that is sent back keeps it for the same port", (t) => {
  const onHost = { portDefinitions: [{ port: 10_000, public: true }, { port: 10_001 }] };
  const portMappings = [
    { name: "game", containerPort: 80, hostPort: 0, servicePort: 10_000, public: true },
    { containerPort: 81, hostPort: 0, servicePort: 10_001 },
  ];
  const inDocker = { networks: [{ mode: "container/bridge" }], container: { type: "DOCKER", docker: { image: "a" }, portMappings } };
  for (const app of [read(onHost), read(inDocker)]) {
    const text = JSON.stringify(definitionJson(app));
    t.notRegex(text, /public/);
    const sendBack = (change: (ports: any[]) => unknown) => {
      const response = JSON.parse(text);
      change(response.portDefinitions ?? response.container.portMappings);
      const history = { versions: [{ version: "2026-01-01T00:00:00.000Z", app }], isRedacted: false };
      return readSavedApp(new Field(documentOf(response)), history, (field) => readApp(field, "/"));
    };
    const publicAfter = (change: (ports: any[]) => unknown) => sendBack(change).ports.map((port) => port.public === true);
    t.deepEqual(
      differences(
        app,
        sendBack(() => {}),
      ),
      [],
    );
    t.deepEqual(
      publicAfter((ports) => ports.reverse()),
      [false, true],
    );
    t.deepEqual(
      publicAfter((ports) => ports.shift()),
      [false],
    );
    t.deepEqual(
      publicAfter((ports) => (ports[0].public = false)),
      [false, false],
    );
    t.deepEqual(
      publicAfter((ports) => (ports[1].public = true)),
      [true, true],
    );
  }
});

test("a public port needs a host port", (t) => {
  t.throws(() => read(inNetwork({ containerPort: 80, public: true })), { message: /is public, but has no hostPort/ });
});

test("in a Compose file, only x-mesarch.public gives a port a public host port", (t) => {
  const project = (ports: string): string => `services:\n  web: { image: a, ports: [${ports}] }`;
  const game = "{ target: 27015, published: 31015, protocol: udp, x-mesarch: { public: true } }";
  const { web } = translate(project(`"3000:80", ${game}, { target: 81, x-mesarch: { public: true } }`), { publishes: true }).apps;
  t.like(web.ports, [
    { containerPort: 80, hostPort: undefined, public: undefined },
    { containerPort: 81, hostPort: 0, public: true },
    { containerPort: 27_015, hostPort: 31_015, protocol: "udp", public: true },
  ]);
  t.is(web.routes.length, 1);
  t.throws(() => translate(project("{ target: 81, host_ip: 127.0.0.1, x-mesarch: { public: true } }")), { message: /cannot be public/ });
});

test("the ports of mesarch run are private without --public", (t) => {
  const privatePorts = (isPublic: boolean) =>
    privatePortsOf([buildTask({ command: "true" }, { ports: parsePorts(["auto"], []), isPublic }, [31_000])]);
  t.deepEqual([privatePorts(false), privatePorts(true)], [[{ begin: 31_000, end: 31_000 }], []]);
});
