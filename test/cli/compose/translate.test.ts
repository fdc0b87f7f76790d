import test from "ava";
import { definitionWithoutSecrets } from "../../../src/core/model/redaction/definitions.ts";
import { withSecretsOf } from "../../../src/frameworks/services/definitions/redaction.ts";
import { parametersOf, translate } from "./project.ts";
import { ENVIRONMENT, SAMPLES } from "./samples.ts";

const project = (keys: string, rest = ""): string => `services:\n  web: { image: a, ${keys} }\n${rest}`;
const web = (keys: string, rest = "") => translate(project(keys, rest)).apps.web;

for (const [title, { files, web: expected }] of Object.entries(SAMPLES)) {
  test(`the translation follows ${title}`, (t) => {
    const { apps } = translate(files, { environment: ENVIRONMENT, publishes: true });
    for (const [field, value] of Object.entries(expected)) t.deepEqual(apps.web[field], value, field);
  });
}

test("a project becomes a group on the cluster network, and keeps its names as aliases", (t) => {
  const { apps, warnings } = translate(`name: My_Shöp
services:
  My_DB: { image: a, container_name: pg, networks: { back: { aliases: [sql] } } }
  migrate: { image: a, restart: "no", links: ["My_DB:store"] }
  web: { image: a, deploy: { replicas: 3 }, depends_on: { migrate: { condition: service_completed_successfully } } }
  logs: { image: a, deploy: { mode: global } }
networks: { back: }`);
  t.like(apps["my-db"], { id: "/my-shop/my-db", networks: [{ name: "cluster" }], aliases: ["store", "my_db", "pg", "sql"] });
  t.like(apps, { migrate: { instances: 0, dependencies: ["/my-shop/my-db"] }, web: { instances: 3 }, logs: { everyHost: true } });
  t.deepEqual(warnings, []);
});

test("only the services of enabled profiles are translated", (t) => {
  const file = project("depends_on: { debug: { required: false } }", "  debug: { image: a, profiles: [dev] }\n  ci: { build: ., profiles: [ci] }");
  t.deepEqual(Object.keys(translate(file).apps), ["web"]);
  for (const options of [{ profiles: ["dev"] }, { environment: { COMPOSE_PROFILES: "x, dev" } }]) {
    t.deepEqual(translate(file, options).apps.web.dependencies, ["/shop/debug"]);
  }
});

test("ports are public only on request, and never those on loopback", (t) => {
  const ports = 'ports: ["80:3000", "8080:81", "7000-7001:90-91", "127.0.0.1:1:1", "[::1]:2:2", { target: 3, host_ip: 127.0.0.2 }, 53/udp, 443:443]';
  const file = project(`${ports}, expose: [9], labels: [HAPROXY_GROUP=external]`);
  const { routes, labelRoutes } = translate(file).apps.web;
  t.deepEqual([routes, labelRoutes], [[], undefined]);
  const { apps, notes } = translate(file, { publishes: true, isLocal: true });
  const published = apps.web.routes.map(({ host, publicPort, port }) => `${host ?? publicPort} ${port}`);
  t.deepEqual(published, ["web.shop.localhost 443", "* 443", "18080 81", "7000 90", "7001 91"]);
  t.like(apps.web.routes, [{ httpPort: 3000 }, { httpPort: 3000 }]);
  t.deepEqual(notes.join().match(/(?<=private: port )\S+/g), ["1", "2", "3", "53/udp"]);
  const routed = translate(project(`${ports}, x-mesarch: { routes: [{ host: a.example }] }`), { publishes: true });
  t.deepEqual(routed.apps.web.routes, [{ host: "a.example", port: 3000 }]);
});

test("a route keeps its features, and a redirect needs no port", (t) => {
  const routes = [
    { host: "a.example", path: "/api", port: 80, stripPrefix: true, allow: ["10.0.0.0/8"], basicAuth: { secret: "users" } },
    { host: "www.a.example", redirect: "a.example" },
  ];
  const { apps, notes } = translate(project(`x-mesarch: { routes: ${JSON.stringify(routes)} }`));
  t.like(apps.web.routes, [routes[0], { ...routes[1], port: undefined }]);
  t.regex(notes.join("\n"), /public: at www.a.example, redirect to a.example/);
});

test("the network modes host and none need no cluster network, and get no routes", (t) => {
  for (const [mode, parameters] of Object.entries({ host: [], none: ["network=none"] })) {
    const { apps, needsClusterNetwork } = translate(project(`network_mode: ${mode}, ports: [81]`), { publishes: true });
    t.deepEqual([needsClusterNetwork, apps.web.routes, parametersOf(apps.web)], [false, [], parameters]);
  }
});

test("resources that a file does not state get defaults, which are printed", (t) => {
  const { apps, notes } = translate(project(""));
  t.like(apps.web, { cpus: 0.1, mem: 256, resourceLimits: { cpus: "unlimited", mem: "unlimited" } });
  t.deepEqual(notes, ["web: defaults for deploy.resources: 0.1 cpus reserved, 256 MiB reserved"]);
  t.like(web("mem_limit: 64m, cpus: 8"), { cpus: 0.1, mem: 64, resourceLimits: { cpus: 8, mem: 64 } });
  t.like(web('deploy: { resources: { reservations: { cpus: "2", memory: 4G } } }'), { cpus: 2, mem: 4096, resourceLimits: { mem: "unlimited" } });
});

test("memswap_limit without mem_limit is also the memory limit, with a warning", (t) => {
  const { apps, warnings } = translate(project("memswap_limit: 3g"));
  t.is(apps.web.resourceLimits.mem, 3072);
  t.regex(warnings.join(), /memswap_limit.*Set mem_limit/s);
  t.is(web("memswap_limit: -1").resourceLimits.mem, "unlimited");
  t.is(web("memswap_limit: 3g, mem_limit: 1g").resourceLimits.mem, 1024);
});

test("update_config and placement become the strategy and the constraints", (t) => {
  const strategy = (config: string) => Object.values(web(`deploy: { replicas: 3, update_config: { ${config} } }`).upgradeStrategy);
  t.deepEqual([...strategy("parallelism: 2"), ...strategy("order: stop-first")], [1, 0.6666, 2, 0.6666, 0, 1, 0]);
  t.like(web("deploy: { update_config: { failure_action: rollback, monitor: 1m } }"), { autoRollback: true, minReadySeconds: 60 });
  const { constraints } = web("deploy: { placement: { constraints: [node.labels.disk == ssd, node.hostname!=a.b], max_replicas_per_node: 2 } }");
  t.is(constraints.map(Object.values).join(" "), "disk,IS,ssd hostname,UNLIKE,a\\.b hostname,MAX_PER,2");
});

test("x-mesarch declares that a service refills its volumes", (t) => {
  const { apps } = translate("services: { db: { image: a, volumes: [data:/data], x-mesarch: { refillsVolumes: true } } }\nvolumes: { data: }");
  t.true(apps.db.refillsVolumes);
});

test("x-mesarch asks for a copy of named volumes, or of those of the image", (t) => {
  const line = "x-mesarch: { durability: { copies: 1 } }";
  const { apps } = translate(`services: { a: { image: a, volumes: [data:/data], ${line} }, b: { image: b, ${line} } }\nvolumes: { data: }`);
  t.like(apps, { a: { durability: { copies: 1 } }, b: { durability: { copies: 1 } } });
});

test("the order of named volumes in the file does not change the definition", (t) => {
  const volumes = "volumes: { a:, b: { x-mesarch: { size: 2g } } }";
  const app = web("volumes: [b:/b:nocopy, a:/a/]", volumes);
  t.deepEqual(app, web("volumes: [a:/a, b:/b:nocopy]", volumes));
  t.like(app.container.volumes, [{ persistent: { size: 1024 } }, { hostPath: "volume-a/data" }, { persistent: { size: 2048 } }]);
  t.deepEqual(parametersOf(app), ["annotation=mesarch.copy_image=/a"]);
});

test("services that share a volume run on its host, and a writer stops before its successor starts", (t) => {
  const { apps } = translate(project("volumes: [a:/a]", "  cdn: { image: a, volumes: [a:/b:ro] }\nvolumes: { a: { x-mesarch: { host: h1 } } }"));
  for (const app of [apps.web, apps.cdn]) t.deepEqual(app.constraints, [{ field: "hostname", operator: "IS", value: "h1" }]);
  t.deepEqual([apps.web, apps.cdn].flatMap(parametersOf), ["volume=shop_a:/a:rw", "volume=shop_a:/b:ro"]);
  t.deepEqual(apps.web.upgradeStrategy, { minimumHealthCapacity: 0, maximumOverCapacity: 0, maxUnavailable: 1, maxSurge: 0 });
});

test("local files travel in the definition, where viewers cannot read them, and secrets stay outside of it", (t) => {
  const { apps, secrets } = translate({
    "compose.yaml": project(
      "volumes: [./conf:/etc/app:ro], secrets: [key, old]",
      "secrets: { key: { file: key }, old: { external: true, name: x } }",
    ),
    "conf/run.sh": "$HOME {{x}}",
    "conf/a/icon": Uint8Array.of(0, 255),
    key: "hunter2",
  });
  t.deepEqual(apps.web.files, [
    { path: "/etc/app/run.sh", mode: "755", text: "$HOME {{x}}" },
    { path: "/etc/app/a/icon", mode: "644", base64: "AP8=" },
    { path: "/run/secrets/key", mode: "644", secret: "shop/key" },
    { path: "/run/secrets/old", mode: "444", secret: "x" },
  ]);
  t.is([...secrets].join(), "shop/key,hunter2");
  const redacted = definitionWithoutSecrets(apps.web);
  t.notRegex(JSON.stringify(redacted), /HOME|AP8/);
  t.like(withSecretsOf(apps.web, redacted).files, apps.web.files);
});

test("all problems of all files are reported together, each with its position", (t) => {
  const { message } = t.throws(() =>
    translate({
      "compose.yaml": "services:\n  web:\n    labels:\n      a: b\n    ports: [x, 80, y]\n  db:\n    image: a\n    env_file: a.env",
      "compose2.yaml": "services:\n  db:\n    enviroment: {}",
      "a.env": "A=1\nno name",
    }),
  );
  t.deepEqual(message.match(/(?<=\n {2})\S+/g), [
    "a.env:2:1:",
    "compose.yaml:2:3:",
    "compose.yaml:5:13:",
    "compose.yaml:5:20:",
    "compose2.yaml:3:5:",
  ]);
  t.regex(message, /has no image.*Did you mean environment\?/s);
});

const REFUSALS = [
  ['user: "${U:?ask Ann}"', /needs the variable U \(ask Ann\)/],
  ['user: "${U"', /without its \}/],
  ["command: a && b", /sh -c/],
  ["environment: [A: b]", /NAME=value/],
  ["volumes: [./a.conf:/a.conf:ro]", /a.conf does not exist/],
  ["volumes: [./data:/data], deploy: { mode: global }", /global service cannot have a writable local path/],
  ["configs: [big]", /56 KiB/],
  ["volumes: [/var/run/docker.sock:/s]", /no Docker engine/],
  ["volumes: [b:/b]", /b is not declared/],
  ["volumes_from: [db]", /no active service db/],
  ["networks: { default: { ipv4_address: 10.0.0.2 } }, command: ping 10.0.0.2:80", /the project uses 10.0.0.2/],
  ["depends_on: [web]", /cycle web -> web/],
  ["extends: web", /leads back to itself/],
  ["network_mode: service:db", /network namespace/],
  ["cap_add: [FLY]", /cap_add\[0\]: .*not a Linux capability/],
  ["deploy: { replica: 2 }", /Did you mean replicas/],
  ["user: !secret x", /unknown tag/],
  ["x-mesach: {}", /Did you mean x-mesarch/],
  ["x-mesarch: { route: [] }", /2:\d+: services.web.x-mesarch.route: .*Did you mean routes/],
  ["x-mesarch: { routes: [a.example] }", /not a list of routes/],
  ['ports: ["127.0.0.1:80:80"], x-mesarch: { routes: [{ host: a.example }] }', /restricts to loopback/],
  ["init: true }\n  WEB: { image: a", /same id as web/],
];

test("a key that cannot work is refused with its reason", (t) => {
  for (const [keys, message] of REFUSALS) {
    t.throws(
      () => translate({ "compose.yaml": project(keys, "volumes: { a: }\nconfigs: { big: { file: big } }"), big: "x".repeat(60_000) }),
      { code: "invalid", message },
      keys,
    );
  }
});

test("a missing variable is reported once, and hides no other problem", (t) => {
  const file = 'x-app: &app { image: "${IMAGE:?}" }\nservices:\n  web: { <<: *app }\n  worker: { <<: *app }\n';
  t.throws(() => translate(file), { message: /^compose.yaml:1:\d+: x-app.image: needs the variable IMAGE\.[^\n]*$/ });
  t.throws(() => translate(`${file}  db: { image: "\${DB:?}", cap_add: [FLY] }`), { message: /3 problems:\n.*IMAGE.*\n.*DB.*\n.*capability/ });
});

test("service_started does not wait for the health check", (t) => {
  const started = (keys: string) => web(keys, "  db: { image: a, healthcheck: { test: ok } }").awaitOnlyStartOf;
  const step = "depends_on: [db], deploy: { mode: replicated-job }";
  for (const keys of ["depends_on: [db]", "links: [db]", "depends_on: { db: { condition: service_started } }", step])
    t.deepEqual(started(keys), ["/shop/db"], keys);
  t.is(started("depends_on: { db: { condition: service_healthy } }, links: [db]"), undefined);
  t.is(started(`${step}, restart: on-failure`), undefined);
});

test("a service stays ended after exit code 0 unless its file asks for a restart", (t) => {
  const ended = [
    "",
    "expose: [80]",
    'restart: "no"',
    "restart: on-failure",
    "restart: on-failure:3",
    "deploy: { restart_policy: { condition: on-failure } }",
  ];
  for (const keys of ended) t.is(web(keys).restartPolicy, "on-failure", keys);
  for (const keys of [
    "restart: always",
    "deploy: { restart_policy: { delay: 1s } }",
    "x-mesarch: { restartPolicy: always }",
    "deploy: { mode: replicated-job }",
  ])
    t.is(web(`command: run, ${keys}`).restartPolicy, undefined);
  t.deepEqual(translate(project("command: import")).warnings, []);
  t.regex(translate(project('restart: "no"')).warnings.join(), /started again if it fails.*replicated-job/);
});

test("without a cluster, an external volume and a fixed address that nothing uses are accepted with a warning", (t) => {
  const keys = "volumes: [a:/a], networks: { default: { ipv4_address: 10.0.0.2 } }, command: ping 10.0.0.20";
  t.regex(
    translate(project(keys, "volumes: { a: { external: true } }")).warnings.join("\n"),
    /ipv4_address: has no effect.*\n.*a new one is created/,
  );
});

test("a new project gets stable addresses, and so do its later services", (t) => {
  const { apps } = translate(project("", "  host: { image: a, network_mode: host }"));
  t.deepEqual([apps.web.stableAddresses, apps.host.stableAddresses], [true, undefined]);
  t.true(translate(project("", "  db: { image: a }"), { deployed: Object.values(apps) }).apps.db.stableAddresses);
  t.is(web("", "x-mesarch: { stableAddresses: false }").stableAddresses, undefined);
});

test("a project of an earlier release keeps its definitions until its file asks for more", (t) => {
  const file = project("restart: on-failure", "  seed: { image: a, command: seed }\n");
  const deployed = Object.values(translate(file).apps).map(({ stableAddresses: _on, ...app }) => app);
  const { apps, notes } = translate(file, { deployed });
  t.deepEqual(Object.values(apps), deployed);
  t.regex(notes.join("\n"), /^web, seed: deployed without stable addresses; x-mesarch/m);
  t.is(translate(`${file}  db: { image: a }`, { deployed }).apps.db.stableAddresses, undefined);
  t.like(translate(`${file}x-mesarch: { stableAddresses: true }`, { deployed }).apps.web, { stableAddresses: true, restartPolicy: "on-failure" });
});

test("files that expand to a huge project are refused", (t) => {
  const times = (count: number, text: (index: number) => string): string => Array.from({ length: count }, (_, index) => text(index)).join("");
  const doubling = `A0=x\n${times(19, (index) => `A${index + 1}=$A${index}$A${index}\n`)}`;
  const services = (keys: string): string => times(100, (index) => `  s${index}: { image: a, ${keys} }\n`);
  const large = project("user: $A19");
  const projects = {
    variables: { "compose.yaml": `services:\n${services("user: $A19")}` },
    anchors: { "compose.yaml": `x-a: &a $A19\nservices:\n${services("user: *a")}` },
    names: { "compose.yaml": `services:\n${services("environment: [A19]")}` },
    lines: { "compose.yaml": project(""), ".env": doubling + times(100, (index) => `B${index}=$A19\n`) },
    envFiles: { "compose.yaml": `services:\n${services("env_file: long")}`, long: `#${"x".repeat(500_000)}` },
    extensions: { "compose.yaml": large + services("extends: web") },
    inclusions: { "compose.yaml": `include: [${times(100, () => "other, ")}]`, other: large },
  };
  for (const [title, files] of Object.entries(projects)) {
    t.throws(() => translate({ ".env": doubling, ...files }), { code: "invalid", message: /^\S+:\d+:\d+: .*expand to more than 32 MiB/ }, title);
  }
});

test("a port that the ingress reserves is published on another one", (t) => {
  const { apps, notes } = translate(project('ports: ["5050:80", "22:22"]'), { publishes: true });
  t.like(apps.web.routes, [{ publicPort: 15_050 }, { publicPort: 10_022 }]);
  t.regex(notes.join(), /port 5050 of the hosts belongs to the masters/);
});

test("a healthcheck overrides that of the image key by key, or disables it", (t) => {
  const use = (keys: string) => {
    const { healthChecks, imageHealthCheck } = web(keys);
    return [healthChecks.length, imageHealthCheck];
  };
  t.deepEqual(use("init: true"), [0, {}]);
  t.deepEqual(use("healthcheck: { interval: 5s, retries: 2, test: [] }"), [0, { intervalSeconds: 5, retries: 2 }]);
  t.deepEqual(use("healthcheck: { test: ok, start_interval: 2s }"), [1, { startIntervalSeconds: 2 }]);
  for (const keys of ["healthcheck: { disable: true, test: ok }", "healthcheck: { test: [NONE] }"]) t.deepEqual(use(keys), [0, false]);
  t.deepEqual(use("x-mesarch: { healthChecks: [{ port: 80 }] }"), [1, false]);
  t.deepEqual(web("depends_on: [db]", "  db: { image: a }").awaitOnlyStartOf, ["/shop/db"], "the image may have a check");
});

test("the data of an image's volumes is kept, unless the file declares it disposable", (t) => {
  t.deepEqual(web("init: true").imageVolumes, {});
  t.deepEqual(web("x-mesarch: { imageVolumes: { size: 5000 } }").imageVolumes, { size: 5_000 });
  t.false(web("x-mesarch: { imageVolumes: false }").imageVolumes);
});

test("x-mesarch sets a canary, and a mistake in it is refused at its position", (t) => {
  t.like(web("x-mesarch: { canary: { seconds: 300 } }"), { canary: { seconds: 300 } });
  t.throws(() => web("x-mesarch: { canary: { second: 300 } }"), { message: /x-mesarch\.canary\.second: is not a field of canary/ });
});

test("a slip in a canary is refused, and a limit that lets all requests fail gets a warning", (t) => {
  const withCanary = (fields: string) => translate(project(`x-mesarch: { canary: { ${fields} } }`));
  t.throws(() => withCanary("seconds:300"), { message: /x-mesarch\.canary\.seconds: has no value.*space after the colon/ });
  t.throws(() => withCanary("maxErrorRate: 0,05"), { message: /x-mesarch\.canary\.05: has no value.*without a comma/ });
  t.regex(withCanary("maxErrorRate: 1").warnings.join(), /x-mesarch\.canary/);
});

test("a key without a space after its colon is refused", (t) => {
  t.throws(() => translate(project("deploy: { replicas:3 }")), { message: /deploy\.replicas: has no value/ });
  t.throws(() => translate(project("x-mesarch: { autoRollback:true }")), { message: /x-mesarch\.autoRollback: has no value/ });
});

test("an autoscaled service mounts a named volume as several replicas do, and is warned of the default reservation", (t) => {
  const autoscale = "x-mesarch: { autoscale: { max: 5, cpuPercent: 70 } }";
  const { apps, warnings } = translate(project(`volumes: ["data:/data"], ${autoscale}`, "volumes: { data: }"));
  t.like(apps.web, { autoscale: { min: 1, max: 5, cpuPercent: 70 } });
  t.is(apps.web.volumesFrom, web('volumes: ["data:/data"], deploy: { replicas: 2 }', "volumes: { data: }").volumesFrom);
  t.truthy(apps.web.volumesFrom);
  t.regex(JSON.stringify(warnings), /reserved cpus, which are only 0.1 by default/);
  t.deepEqual(translate(project(`deploy: { resources: { reservations: { cpus: 1 } } }, ${autoscale}`)).warnings, []);
});

test("an empty dns_search clears the host's domains, and an empty dns is left out", (t) => {
  const { apps, warnings } = translate('services: { web: { image: a, dns_search: "", dns: "" } }');
  t.deepEqual([parametersOf(apps.web).filter((each) => each.startsWith("dns")), warnings], [["dns-search=."], []]);
});

test("defaultMemReservation applies to the services without a reservation, up to their limits", (t) => {
  const services = "services: { a: { image: a }, b: { image: a, mem_reservation: 1g }, c: { image: a, mem_limit: 32m } }";
  const { apps } = translate(`${services}\nx-mesarch: { defaultMemReservation: 64m }`);
  t.deepEqual([apps.a.mem, apps.b.mem, apps.c.mem], [64, 1024, 32]);
});
