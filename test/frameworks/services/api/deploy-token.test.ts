import test, { type ExecutionContext } from "ava";
import { IDLE_COMMAND } from "../../../../src/frameworks/services/definitions/idle-holder.ts";
import { idle, startApi } from "./in-process.ts";

const APPLY = "PUT /mesarch/v1/services?force=true";
const data = { containerPath: "data", mode: "RW", persistent: { size: 10 } };
const holder = { id: "holder", cmd: IDLE_COMMAND, portDefinitions: [], container: { type: "MESOS", volumes: [data] } };

function boxed(id: string, fields: object = {}, docker: object = {}, volumes: object[] = []): object {
  return { id, instances: 0, networks: [{ name: "mesarch" }], container: { docker: { image: "app:1", ...docker }, volumes }, ...fields };
}
const shop = (...apps: object[]): object => ({ id: "shop", apps });
const parameter = (key: string, value: string): object => boxed("web", {}, { parameters: [{ key, value }] });
const mapped = (id: string, ...portMappings: object[]): object => boxed(id, { container: { docker: { image: "app:1" }, portMappings } });
const hostPath = (path: string, fields: object = {}): object => boxed("web", fields, {}, [{ containerPath: "/x", hostPath: path, mode: "RW" }]);

async function start(t: ExecutionContext) {
  const api = await startApi(t);
  await api.succeed(APPLY, shop(boxed("web")));
  await api.succeed(APPLY, { id: "shop2", apps: [idle("web")] });
  for (const name of ["other", "shop2/key"]) await api.succeed(`PUT /mesarch/v1/secrets/${name}`, "value");
  return api;
}

test("a deployer adds, updates, restarts, rolls back and prunes services for the project's owner", async (t) => {
  const { succeed, queries } = await start(t);
  await succeed("PUT /mesarch/v1/secrets/shop/key", "value", "ci");
  t.deepEqual(await succeed("GET /mesarch/v1/secrets", undefined, "ci"), ["shop/key"]);
  const { version } = queries.definition("/shop/web")!;
  const worker = boxed("worker", { aliases: ["jobs"], secrets: { key: { source: "shop/key" } }, dependencies: ["web"] }, {}, [data]);
  await succeed(APPLY, shop(boxed("web", {}, { image: "app:2" }), worker, holder), "ci");
  t.deepEqual(queries.definition("/shop/worker")!.owner, { principal: "admin" });
  t.like(queries.events("/shop/worker")[0], { author: "ci" });
  await succeed("POST /mesarch/v1/restart/shop?force=true", undefined, "ci");
  await succeed(`POST /mesarch/v1/rollback/shop/web?force=true&version=${version}`, undefined, "ci");
  t.is(queries.definition("/shop/web")!.app.container!.docker!.image, "app:1");
  await succeed(`${APPLY}&prune=true`, shop(boxed("web")), "ci");
  const listed = (await succeed("GET /mesarch/v1/services", undefined, "ci")) as { id: string; status: string }[];
  t.deepEqual(
    listed.filter(({ status }) => status !== "removing").map(({ id }) => id),
    ["/shop/web"],
  );
});

test("a deployer is not sent to the project's owner for a call that only admins may make", async (t) => {
  const { call } = await start(t);
  t.like(await call("GET /mesarch/v1/channels", undefined, "ci"), { remedy: "Use your own login instead of the deploy token." });
});

test("a service that is named without its project is answered with the form of its id", async (t) => {
  const { call } = await start(t);
  t.regex((await call("GET /mesarch/v1/services/web")).remedy, /mesarch service list.*PROJECT\/SERVICE/);
});

const GAINS: Readonly<Record<string, object>> = {
  "privileged mode": boxed("web", {}, { privileged: true }),
  "cap-add=SYS_ADMIN": parameter("--cap-add", "SYS_ADMIN"),
  "device=/dev/null": parameter("device", "/dev/null"),
  "pid=host": parameter("pid", "host"),
  "net=host": boxed(
    "web",
    { networks: [{ mode: "host" }] },
    {
      parameters: [
        { key: "network", value: "none" },
        { key: "net", value: "host" },
      ],
    },
  ),
  "volume=/srv:/x": parameter("v", "/srv:/x"),
  "volume=named:/x": parameter("volume", "named:/x"),
  "the Docker parameter env-file": parameter("env-file", "/srv/env"),
  "the host path /srv": hostPath("/srv"),
  "the network host": boxed("web", { networks: [{ mode: "host" }] }),
  "a process on the host": idle("web"),
  "a process on the host, as": { ...holder, env: { PATH: "data" } },
  "a container of type MESOS": boxed("web", { container: { type: "MESOS", docker: { image: "app:1" } } }),
  "the host user root": boxed("web", { user: "root" }),
  "the role ads": boxed("web", { role: "ads" }),
  "the priority": boxed("web", { priority: "batch" }),
  "fetching from /srv/file": boxed("web", { fetch: ["/srv/file"] }),
  "the image file:/srv/a.tar": boxed("web", {}, { image: "file:/srv/a.tar" }),
  "the image file:/srv/b.tar": boxed("web", {}, {}, [{ containerPath: "/x", image: "file:/srv/b.tar" }]),
  "the route shop.example": boxed("web", { routes: [{ host: "shop.example", port: 80 }] }),
  "the host port 31000": boxed("web", { container: { docker: { image: "app:1" }, portMappings: [{ containerPort: 80, hostPort: 31_000 }] } }),
  "a host port for the port 80/tcp of /shop/web": mapped("web", { containerPort: 80, hostPort: 0 }),
  "a dependency on /shop2/web": boxed("web", { dependencies: ["../shop2/web"] }),
  "the secret other": boxed("web", { secrets: { key: { source: "/other" } } }),
  "the secret shop2/key": boxed("web", { secrets: { key: { source: "shop2/key" } } }),
};

for (const [privilege, app] of Object.entries(GAINS)) {
  test(`a deployer may use ${privilege} only while the project has it`, async (t) => {
    const { call, succeed, queries } = await start(t);
    const refusal = await call(APPLY, shop(app), "ci");
    t.is(refusal.code, "refused");
    t.true(refusal.message.includes(privilege), refusal.message);
    t.regex(refusal.remedy, /owner 'admin' or an admin can apply this change once/);
    await succeed(APPLY, shop(app));
    await succeed(APPLY, shop({ ...app, mem: 64 }), "ci");
    if ("cmd" in app && app.cmd === IDLE_COMMAND) return;
    const { version } = queries.definition("/shop/web")!;
    await succeed(APPLY, shop(boxed("web")));
    t.like(await call(`POST /mesarch/v1/rollback/shop/web?force=true&version=${version}`, undefined, "ci"), { code: "refused" });
  });
}

test("a refusal names a label or a parameter, but not a value that can be a secret", async (t) => {
  const { call, succeed } = await start(t);
  const uses = (value: string): Record<string, object> => ({
    "the label traefik.users": boxed("web", { labels: { "traefik.users": `ann:${value}` } }),
    "the Docker parameter env-file": parameter("env-file", `/srv/${value}`),
    "the network mesarch": boxed("web", { networks: [{ name: "mesarch", labels: { key: value } }] }),
  });
  for (const [name, app] of Object.entries(uses("old"))) {
    await succeed(APPLY, shop(app));
    await succeed(APPLY, shop({ ...app, mem: 64 }), "ci");
    const { message } = await call(APPLY, shop(uses("SECRET")[name]!), "ci");
    t.regex(message, new RegExp(`may not add .*: ${name} with`));
    t.notRegex(message, /SECRET/);
  }
});

test("a privilege covers neither another user nor a longer path, and the idle holder grants none", async (t) => {
  const { call, succeed } = await start(t);
  await succeed(APPLY, shop(hostPath("/srv", { user: "daemon" }), holder));
  for (const app of [hostPath("/srv"), hostPath("/srv/link", { user: "daemon" }), { ...holder, cmd: "serve" }]) {
    t.like(await call(APPLY, shop(app), "ci"), { code: "refused" }, JSON.stringify(app));
  }
});

test("a host port opens no other container, and a port without one is no privilege", async (t) => {
  const { call, succeed } = await start(t);
  const ports = [
    { containerPort: 80, hostPort: 0 },
    { containerPort: 81, hostPort: 31_000 },
    { containerPort: 82, hostPort: 0, public: true },
  ];
  const bridged = (id: string): object => ({ ...mapped(id, { containerPort: 80 }), networks: [{ mode: "container/bridge" }] });
  const parameters = Object.entries({ network: "bridge", p: "31001:80" }).map(([key, value]) => ({ key, value }));
  const published = (id: string): object => boxed(id, { networks: [{ mode: "host" }], ports: [31_001], requirePorts: true }, { parameters });
  await succeed(APPLY, shop(mapped("web", ...ports), bridged("old"), published("older")));
  const moved = [...ports.map((port) => mapped("db", port)), bridged("db"), published("db")];
  for (const app of [...moved, mapped("web", { containerPort: 83, hostPort: 0 })]) {
    t.regex((await call(APPLY, shop(app), "ci")).message, /may not add .* (host port|publish)/, JSON.stringify(app));
  }
  await succeed(APPLY, shop(mapped("web", { containerPort: 83 }, ...ports), mapped("db", { containerPort: 80 })), "ci");
});

test("a deployer fetches only from a server that every parser of URLs takes for the project's", async (t) => {
  const { call, succeed } = await start(t);
  const fetching = (uri: string): object => shop(boxed("web", { fetch: [uri] }));
  await succeed(APPLY, fetching("http://files.example/a"));
  for (const rest of ["\\@other.example/a", ":80\\@other.example/a", "\\.other.example/a", "#@other.example/a", "@other.example/a", ":443/a"]) {
    t.regex((await call(APPLY, fetching(`http://files.example${rest}`), "ci")).message, /may not add .* fetching from/, rest);
  }
  for (const uri of ["http://files.example/b@2?c=\\", "HTTP://Files.example:80/b", "http://ann:p%40ss@files.example/b"]) {
    await succeed(APPLY, fetching(uri), "ci");
  }
});

test("a deployer reaches nothing outside its project, and cannot remove it", async (t) => {
  const { call, queries } = await start(t);
  const before = queries.serviceIds().map((id) => queries.definition(id));
  const attempts: [route: string, body?: unknown][] = [
    ...["/shop2/web", "/shop/../x", "/web.shop"].map((id): [string, object] => [APPLY, boxed(id)]),
    [APPLY, { id: "shop", dependencies: ["/shop2"], apps: [] }],
    [`${APPLY}&prune=true`, shop()],
    [`${APPLY}&prune=true`, { id: "/", apps: [boxed("/shop/web")] }],
    ["PUT /mesarch/v1/services-from-backup", shop(boxed("new"))],
    ["PUT /mesarch/v1/secrets/other", "value"],
    ["PUT /mesarch/v1/secrets/shop2/key", "value"],
    ["DELETE /mesarch/v1/services/shop"],
    ["DELETE /mesarch/v1/removed/shop/web"],
    ["POST /mesarch/v1/wipe/shop/web"],
    ["POST /mesarch/v1/restart/shop2"],
    ["GET /mesarch/v1/discovery"],
    ["PUT /v2/apps/shop/web", { mem: 64 }],
    ["GET /v2/events"],
    ["GET /mesarch/v1/past-instances/shop/web"],
    ["GET /mesarch/v1/images"],
    ...["/shop2/web", "/shop/../x"].map((id): [string, object] => [`POST /mesarch/v1/images/missing?service=${id}`, { blobs: [] }]),
  ];
  for (const [route, body] of attempts) t.regex((await call(route, body, "ci")).message, /may not/, `${route} ${JSON.stringify(body)}`);
  for (const route of ["GET /mesarch/v1/services/shop2/web", "POST /mesarch/v1/rollback/shop2/web", "GET /mesarch/v1/output/any"]) {
    t.like(await call(route, undefined, "ci"), { code: "not_found" }, route);
  }
  t.deepEqual(
    queries.serviceIds().map((id) => queries.definition(id)),
    before,
  );
});

test("a token covers neither a removed project nor its successor of another owner", async (t) => {
  const { call, succeed } = await start(t);
  await succeed("DELETE /mesarch/v1/services/shop?force=true");
  t.regex((await call(APPLY, shop(boxed("web")), "ci")).message, /does not exist/);
  await succeed(APPLY, shop(boxed("web")), "bob");
  t.regex((await call(APPLY, shop(boxed("new")), "ci")).message, /does not exist/);
  t.like(await call("PUT /mesarch/v1/secrets/shop/key", "value", "ci"), { code: "refused" });
});

test("a deployer can neither change nor remove the backups of a service", async (t) => {
  const { call, succeed } = await start(t);
  const backup = { repository: "s3:https://s3.example/bucket", secrets: { password: "other", accessKeyId: "other", secretAccessKey: "other" } };
  const db = (fields: object): object => shop(boxed("db", fields, {}, [data]));
  await succeed(APPLY, db({ durability: { backup } }));
  await succeed(APPLY, db({ durability: { backup }, mem: 64 }), "ci");
  for (const fields of [{}, { durability: { copies: 1 } }, { durability: { backup: { ...backup, image: "app:1" } } }]) {
    const refusal = await call(APPLY, db(fields), "ci");
    t.regex(refusal.message, /may not .*the backups of \/shop\/db/, JSON.stringify(fields));
  }
});

test("an alias is a privilege if the project is a single service, because it is a name of the group around it", async (t) => {
  const { call, succeed } = await startApi(t);
  await succeed(APPLY, boxed("/shop", { aliases: ["store"] }));
  await succeed(APPLY, boxed("/shop", { aliases: ["store"], mem: 64 }), "ci");
  t.regex((await call(APPLY, boxed("/shop", { aliases: ["web.shop2"] }), "ci")).message, /may not add .* the alias web.shop2/);
});
