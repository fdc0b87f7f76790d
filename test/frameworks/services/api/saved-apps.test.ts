/** An app that a client reads, changes and sends back is stored as the client meant. */
import test from "ava";
import { idle, startApi } from "./in-process.ts";

const FILES = { fetch: [{ uri: "/a", executable: true }, { uri: "/b" }] };
const PORTS = {
  portDefinitions: [
    { name: "a", port: 1 },
    { name: "b", port: 2 },
  ],
};
const BRIDGE = { container: { docker: { image: "web" }, portMappings: [{ containerPort: 80, servicePort: 1 }] } };
const NAMED = { ...BRIDGE, networks: [{ name: "inner" }] };
const files = ({ fetch }) => fetch.map(({ uri, executable }) => uri + (executable ? "*" : "")).join();
const ports = (app) => app.ports.map(({ name, containerPort, servicePort }) => `${name ?? containerPort ?? ""}:${servicePort}`).join();
const network = ({ networks: [{ name, mode }] }) => name ?? mode;

const EDITS = {
  "a replaced file": [FILES, (app) => (app.fetch = [{ uri: "/c" }]), files, "/c"],
  "an emptied fetch": [FILES, (app) => (app.fetch = []), files, ""],
  "a changed fetch with emptied uris": [FILES, (app) => Object.assign(app, { fetch: ["/c"], uris: [] }), files, "/c"],
  "a replaced uri": [FILES, (app) => (app.uris[1] = "/c"), files, "/a*,/c"],
  "a first uri": [{}, (app) => app.uris.push("/c"), files, "/c"],
  "a uri beside a file that is fetched twice": [
    { fetch: [FILES.fetch[0], { uri: "/a", destPath: "b" }] },
    (app) => app.uris.push("/c"),
    files,
    "/a*,/a,/c",
  ],
  "emptied uris": [FILES, (app) => (app.uris = []), files, ""],
  "an added port definition": [PORTS, (app) => app.portDefinitions.push({ name: "c", port: 3 }), ports, "a:1,b:2,c:3"],
  "emptied port definitions": [PORTS, (app) => (app.portDefinitions = []), ports, ""],
  "a removed port": [PORTS, (app) => app.ports.shift(), ports, "b:2"],
  "changed ports": [PORTS, (app) => (app.ports = [5, 2, 6]), ports, "a:5,b:2,:6"],
  "an app without its port definitions": [PORTS, (app) => delete app.portDefinitions, ports, "a:1,b:2"],
  "a changed mapping": [BRIDGE, (app) => (app.container.portMappings[0].servicePort = 7), ports, "80:7"],
  "emptied mappings": [BRIDGE, (app) => (app.container.portMappings = []), ports, ""],
  "a changed Docker mapping": [BRIDGE, (app) => (app.container.docker.portMappings[0].containerPort = 81), ports, "81:1"],
  "a changed port on a bridge": [BRIDGE, (app) => (app.ports = [7]), ports, "80:7"],
  "an app on a bridge with emptied ports": [BRIDGE, (app) => (app.ports = []), ports, "80:1"],
  "a changed network": [BRIDGE, (app) => (app.networks = [{ name: "inner" }]), network, "inner"],
  "a changed Docker network": [BRIDGE, (app) => (app.container.docker.network = "HOST"), network, "host"],
  "a change to USER": [BRIDGE, (app) => ([app.container.docker.network, app.ipAddress] = ["USER", { networkName: "n" }]), network, "n"],
  "a first Docker network": [
    { container: { docker: { image: "web" } } },
    (app) => (app.container.docker.network = "BRIDGE"),
    network,
    "container/bridge",
  ],
};
const ROUTES = {
  "PUT /v2/apps/g/web": (app) => ({ ...app, version: undefined }),
  "PUT /v2/apps/g/web?partialUpdate=false": (app) => app,
  "PATCH /v2/apps": (app) => [app],
  "PUT /mesarch/v1/services": (app) => ({ app }),
  "PUT /v2/groups/g": (app) => ({ apps: [app] }),
};
const withoutVersion = (app) => ({ ...app, version: undefined, versionInfo: undefined });

async function savedApp(t, fields, reader = "bob") {
  const api = await startApi(t);
  await api.succeed("POST /v2/apps", idle("/g/web", fields), "bob");
  const { app } = await api.succeed("GET /v2/apps/g/web", undefined, reader);
  return { ...api, app, stored: (id = "/g/web") => JSON.parse(JSON.stringify(api.queries.definition(id).app)) };
}

for (const [title, [fields, edit, describe, expected]] of Object.entries<any>(EDITS)) {
  test(`${title}: every route stores it, and a repeated request changes nothing`, async (t) => {
    for (const [route, wrap] of Object.entries(ROUTES)) {
      const { app, succeed, stored } = await savedApp(t, fields);
      edit(app);
      const { version } = await succeed(route, wrap(app));
      t.is(describe(stored()), expected, route);
      t.like(await succeed(route, wrap(app)), { version }, route);
    }
  });

  test(`${title}: it is stored without a version, too`, async (t) => {
    const { app, succeed, stored } = await savedApp(t, fields);
    edit(app);
    await succeed("PUT /v2/apps/g/web", withoutVersion(app));
    t.is(describe(stored()), expected);
  });
}

test("a file without a version can be edited and applied repeatedly, also under another id", async (t) => {
  const { app, succeed, stored } = await savedApp(t, FILES);
  for (const id of ["/g/web", "/copy"]) {
    for (const uri of ["/c", "/c", "/d", "/d"]) {
      await succeed("PUT /v2/apps", { ...(id === app.id ? withoutVersion(app) : app), id, fetch: [uri] });
      t.is(files(stored(id)), uri);
    }
  }
});

test("contradicting changes are refused, and a handwritten app gets the files of both lists", async (t) => {
  const { app, call, succeed, stored } = await savedApp(t, FILES);
  t.regex((await call("PUT /v2/apps/g/web", { ...app, fetch: ["/c"], uris: ["/d"] })).message, /both were changed/);
  await succeed("PUT /v2/apps/g/web", { ...FILES, uris: ["/c"] });
  t.is(files(stored()), "/a*,/b,/c");
});

test("a client can send back only the container", async (t) => {
  for (const [fields, edit, describe, expected] of [
    EDITS["a changed mapping"],
    EDITS["a changed Docker mapping"],
    EDITS["a changed Docker network"],
    [NAMED, (app) => (app.container.docker.image = "web:2"), network, "inner"],
  ]) {
    const { app, succeed, stored } = await savedApp(t, fields);
    edit(app);
    await succeed("PUT /v2/apps/g/web", { container: app.container });
    t.is(describe(stored()), expected);
  }
});

test("a client that does not know networks can change the name of the network", async (t) => {
  const { app, succeed, stored } = await savedApp(t, NAMED);
  await succeed("PUT /v2/apps/g/web", { ...app, networks: undefined, ipAddress: { networkName: "outer" } });
  t.is(network(stored()), "outer");
});

const PRIVATE = {
  env: { PASSWORD: "swordfish" },
  fetch: ["https://bob:swordfish@example.com/a", "https://example.com/b?key=swordfish"],
  container: {
    docker: { image: "web", parameters: ["A=swordfish", "B=2"].map((value) => ({ key: "env", value })) },
    volumes: [{ containerPath: "data", persistent: { size: 1 } }],
  },
  templates: [{ env: "KEY", text: "swordfish" }],
  healthChecks: [
    { protocol: "HTTP", port: 80, path: "/health?token=swordfish" },
    { protocol: "COMMAND", command: { value: "redis-cli -a swordfish ping" } },
  ],
  startOrder: "SEQUENTIAL",
  imageVolumes: false,
  minReadySeconds: 3,
};

test("a round trip keeps the fields and values that the response hides", async (t) => {
  for (const [route, wrap] of Object.entries(ROUTES)) {
    const { app, succeed, stored } = await savedApp(t, PRIVATE, "operator");
    const before = stored();
    t.notRegex(JSON.stringify(app), /swordfish/);
    await succeed(route, wrap({ ...app, mem: 64 }));
    t.deepEqual(stored(), { ...before, mem: 64 }, route);
  }
});

test("a round trip keeps the hidden commands of a service and of its release step", async (t) => {
  const commands = { cmd: "serve --password swordfish", releaseStep: { args: ["migrate", "swordfish"] } };
  const { app, succeed, stored } = await savedApp(t, commands, "operator");
  t.notRegex(JSON.stringify(app), /swordfish/);
  await succeed("PUT /v2/apps/g/web?force=true", { ...app, mem: 64 });
  t.like(stored(), { ...commands, mem: 64 });
});

test("a viewer gets only the program of a command, and the owner's page has all of it", async (t) => {
  const { call, succeed } = await startApi(t);
  await succeed("POST /v2/apps", idle("web", { cmd: "serve swordfish", labels: { HAPROXY_0_MODE: "http" } }), "bob");
  for (const path of ["/v2/apps/web", "/v2/groups", "/mesarch/v1/services", "/mesarch/v1/pages/services/web"]) {
    t.regex(JSON.stringify(await call(`GET ${path}`, undefined, "viewer")), /^(?!.*swordfish)(?=.*HAPROXY_0_MODE":"http).*serve \(hidden\)/, path);
    t.regex(JSON.stringify(await call(`GET ${path}`, undefined, "bob")), /serve swordfish/, path);
  }
});

test("a hidden field can be removed explicitly, and a placeholder is never stored", async (t) => {
  const { app, call, succeed, stored } = await savedApp(t, PRIVATE, "operator");
  t.regex((await call("POST /v2/apps", { ...app, id: "copy" })).message, /env.PASSWORD: has a placeholder/);
  t.regex((await call("POST /v2/apps", { id: "new", cmd: "serve (hidden)" })).message, /cmd: has a placeholder/);
  await succeed("PUT /v2/apps/g/web", { ...app, templates: [] });
  t.is(stored().templates, undefined);
  app.container.docker.parameters.pop();
  t.regex((await call("PUT /v2/apps/g/web", app)).message, /parameters: has a placeholder/);
});

test("only a caller that can read a URI's password removes it by leaving it out", async (t) => {
  const { app, succeed, stored } = await savedApp(t, { fetch: [PRIVATE.fetch[0]] }, "editor");
  await succeed("PUT /v2/apps/g/web", app, "editor");
  t.is(files(stored()), PRIVATE.fetch[0]);
  await succeed("PUT /v2/apps/g/web", app, "bob");
  t.is(files(stored()), "https://example.com/a");
});
