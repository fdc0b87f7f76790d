/** A Compose project on a cluster that `mesarch setup` created. Its database image starts as the official ones do. */
import test from "ava";
import { COPY_IMAGE_ANNOTATION } from "../../../src/core/model/containers/docker-annotations.ts";
import { AppCluster } from "../../support/clusters/app-cluster/cluster.ts";
import { fileLayer } from "../../support/clusters/app-cluster/layers.ts";
import { eventually } from "../../support/time/eventually.ts";

/** It drops its privileges before it reads its files, and relies on the owner that the volume has from the image. */
const ENTRY_POINT = `#!/bin/sh -e
[ "$(id -u)" != 0 ] || exec su -p nobody -c 'exec /entry-point'
echo start >> /var/lib/db/log
/docker-entrypoint-initdb.d/1.sh > /var/lib/db/initialized
cat /run/secrets/password > /var/lib/db/password
touch /dev/shm/segment
trap 'echo clean stop >> /var/lib/db/log; exit' INT
httpd -f -p 5432 -h /var/lib/db & wait`;
const DATA_LAYER = `mkdir -p var/lib/db docker-entrypoint-initdb.d; touch docker-entrypoint-initdb.d/hidden
  echo image > var/lib/db/log; chmod 750 var/lib/db; chown -R 65534:65534 var/lib/db`;

const FILES = {
  "compose.yaml": `
services:
  my_db:
    image: db:\${TAG}
    ports: ["127.0.0.1:5432:5432"]
    volumes: [data:/var/lib/db, ./init:/docker-entrypoint-initdb.d:ro]
    secrets: [password]
    networks: { default: { aliases: [sql] } }
    stop_grace_period: 2m
    healthcheck: { test: [CMD, wget, -qO-, "http://my_db:5432/log"], interval: 1s, retries: 100 }
  web:
    image: plain:1
    profiles: [web]
    command: httpd -f -p 8000
    user: "1000:1000"
    working_dir: /www
    cap_drop: [ALL]
    ports: ["80:8000", "8080:8000"]
    configs: [{ source: page, target: /www/index.html, uid: "7", gid: "1000", mode: 0440 }]
    depends_on: { my_db: { condition: service_healthy } }
volumes: { data: }
secrets: { password: { environment: PASSWORD } }
configs: { page: { content: "{{hello}}" } }`,
  ".env": "TAG=1\nPASSWORD='pa$s'",
  "init/1.sh": "#!/bin/sh\nls /docker-entrypoint-initdb.d",
  "bare.yaml": "services: { store: { image: 'store:1', environment: { LEVEL: '${LEVEL}' }, x-mesarch: { minReadySeconds: 0 } } }",
  "sharing.yaml": `
x-idle: &idle { image: "plain:1", init: true, command: sleep 9999, stop_grace_period: 1s, restart: always }
services:
  app: { <<: *idle, volumes: [uploads:/uploads, ./site:/site, ./state.json:/state.json], environment: { LEVEL: "\${LEVEL}" } }
  cdn: { <<: *idle, volumes: ["uploads:/uploads:ro", "./site/css:/css:ro", "./large:/large:ro"] }
  seed: { image: "plain:1", command: "sh -c 'echo seeded >> /uploads/log'", restart: "no", volumes: [uploads:/uploads] }
volumes: { uploads: }`,
  "setup.yaml": `
services:
  server: { image: "plain:1", init: true, command: "sh -c 'test -f /data/config && exec sleep 9999'", restart: always, volumes: [data:/data] }
volumes: { data: }`,
  "notes.yaml": `
services:
  old: { image: "plain:1", init: true, user: "1000", command: "sh -c 'echo $$HOSTNAME >> /data/log; exec sleep 9999'", restart: always, volumes: [data:/data] }
volumes: { data: }`,
  "site/css/a": "local",
  large: "x".repeat(70_000),
  "role.yaml": "x-mesarch: { role: ads }",
};

let cluster: AppCluster;
const sh = (script: string) => cluster.hosts[0].sh(`export MESARCH_TIMEOUT=2m; ${script} 2>&1`);
const inside = (id: string, script: string) => sh(`mesarch service exec ${id} -- sh -c '${script}'`);
const step = (title: string, body: (t) => Promise<void>) => test.serial.skipIf(AppCluster.missing)(title, body);

test.before(async () => {
  if (AppCluster.missing) return;
  cluster = await AppCluster.start({ without: ["cron"] });
  const config = { Entrypoint: ["/entry-point"], StopSignal: "SIGINT", Volumes: { "/var/lib/db": {} } };
  await cluster.pushImage("db:1", [fileLayer({ "/entry-point": ENTRY_POINT }), DATA_LAYER], config);
  await cluster.pushImage("plain:1");
  await cluster.pushImage("store:1", ["mkdir -p srv/rows; echo image > srv/rows/log"], {
    Cmd: ["sh", "-c", "echo $LEVEL >> /srv/rows/log; trap exit TERM; sleep 999 & wait"],
    Volumes: { "/srv/rows": {} },
    Healthcheck: { Test: ["CMD", "test", "-d", "/srv/rows"], StartInterval: 1e9 },
  });
  await sh("mkdir -p /root/shop/init /root/shop/site/css");
  for (const [path, text] of Object.entries(FILES)) cluster.hosts[0].write(`/root/shop/${path}`, text);
  await sh("chmod 700 /root/shop/init/1.sh; chown 65534 /root/shop/init/1.sh");
});

test.after.always(() => cluster?.[Symbol.asyncDispose]());

step("a dry run of a Compose file stores no secret", async (t) => {
  t.regex(await sh("mesarch service apply shop/compose.yaml --dry-run"), /\/shop\/my-db: create/);
  t.notRegex(await sh("mesarch secret list"), /password/);
});

step("a Compose project runs with its names, files and users, and answers at the printed URL", async (t) => {
  const [address] = cluster.addresses;
  const output = await sh("mesarch service apply shop/compose.yaml --publish --profile web");
  t.regex(output, /my_db: private: port 5432/);
  const urls = output.match(/http:\S+/g);
  t.deepEqual(urls, [`http://${address}`, `http://${address}:18080`]);
  for (const url of urls) t.is(await eventually("the ingress", () => sh(`curl -fsS ${url}`)), "{{hello}}");
  const files = await inside("shop/web", "wget -qO- my_db:5432/log sql:5432/initialized my-db:5432/password");
  t.is(files, "image\nstart\n1.sh\npa$s");
  const process = await inside("shop/web", "echo $(id -u) $(stat -c %a:%u index.html) $(grep CapBnd /proc/1/status) $HOST $PORT");
  t.is(process, "1000 440:7 CapBnd: 0000000000000000");
});

step("a restarted database gets its image's stop signal, and keeps its data and their owner", async (t) => {
  await sh("mesarch service restart shop/my-db");
  t.is(await inside("shop/my-db", "stat -c %a:%U /var/lib/db; cat /var/lib/db/log"), "750:nobody\nimage\nstart\nclean stop\nstart");
  t.is(await inside("shop/my-db", "echo $(hostname) $HOSTNAME $(grep -c shop-my-db-1 /etc/hosts)"), "shop-my-db-1 shop-my-db-1 1");
});

step("a tenant is told to name a role, and then owns the image's files in its volume", async (t) => {
  await sh("mesarch token create framework ads | MESARCH_IDENTITY=/root/ads.pem mesarch login");
  const apply = "MESARCH_IDENTITY=/root/ads.pem mesarch service apply -p ads shop/compose.yaml";
  await t.throwsAsync(sh(apply), { message: /x-mesarch: \{ role: NAME \}/ });
  await sh(`${apply} shop/role.yaml`);
  t.is(await inside("ads/my-db", "stat -c %u /var/lib/db/log; cat /var/lib/db/log"), `${await sh("id -u mesarch-t-ads")}\nimage\nstart`);
});

step("an image's health check runs, and its volume outlasts an update", async (t) => {
  const apply = (level: string) => sh(`mesarch service apply -p bare shop/bare.yaml --var LEVEL=${level}`);
  await apply("one");
  await apply("two");
  t.is(await inside("bare/store", "cat /srv/rows/log"), "image\none\ntwo");
  t.like(JSON.parse(await sh("mesarch service status bare/store -o json")).counts, { healthy: 1 });
});

step("a one-off command writes into its service's volume, unless it asks for none", async (t) => {
  await sh("mesarch service run bare/store -- 'echo kept >> /srv/rows/log'");
  await sh("mesarch service run --no-volumes bare/store -- 'echo lost >> /srv/rows/log'");
  t.is(await inside("bare/store", "tail -n 2 /srv/rows/log"), "two\nkept");
});

step("a one-off command writes the configuration without which its service keeps crashing", async (t) => {
  await sh("mesarch service apply -p chat shop/setup.yaml --detach");
  await eventually("the crash loop", async () => (await sh("{ mesarch service status chat/server || :; }")).includes("instance #0 keeps"));
  t.regex(await sh("mesarch service run chat/server -- 'echo generated > /data/config'"), /has the volumes of \/chat\/server/);
  t.is(await eventually("the server", () => inside("chat/server", "cat /data/config")), "generated");
  await sh("mesarch service remove chat/server --detach");
});

step("a one-off command that cannot get its volumes sees the image's files there, and cannot write to them", async (t) => {
  const volumes = [
    { containerPath: "rows", persistent: { size: 10 } },
    { containerPath: "cache", persistent: { size: 10 } },
    { containerPath: "/srv/rows", hostPath: "rows/own" },
  ];
  const docker = { image: "store:1", parameters: [{ key: "annotation", value: `${COPY_IMAGE_ANNOTATION}=/srv/rows` }] };
  const files = [{ path: "/srv/rows/conf/level", text: "nested" }];
  cluster.hosts[0].write("/root/rows.json", JSON.stringify({ id: "rows", role: "ads", files, container: { type: "DOCKER", docker, volumes } }));
  await sh("MESARCH_IDENTITY=/root/ads.pem mesarch service apply /root/rows.json");
  const output = await sh("mesarch service run rows -- 'cat /srv/rows/log /srv/rows/conf/level; ! touch /srv/rows/new $MESOS_SANDBOX/cache/new'");
  for (const expected of [/without the volumes of \/rows/, /image\nnested/, /rows\/new: Read-only/, /cache\/new: Read-only/])
    t.regex(output, expected);
  await sh("mesarch service remove rows --detach");
});

step("services share named volumes and local directories, whose data outlasts an update", async (t) => {
  const apply = (level: string) => sh(`mesarch service apply -p media shop/sharing.yaml --var LEVEL=${level}`);
  await apply("one");
  await inside("media/app", "echo written >> /site/css/a; echo state > /state.json");
  await sh("echo changed > /root/shop/site/css/a; echo new > /root/shop/site/index");
  const output = await apply("two --no-require-edits");
  t.regex(output, /site has changed here.*left out: \.\/site\/css\/a/);
  await t.throwsAsync(apply("two"), { message: /not all local edits/ });
  t.is(await inside("media/app", "echo $LEVEL; cat /state.json /site/index"), "two\nstate\nnew");
  t.regex(await inside("media/cdn", "cat /uploads/log /css/a; wc -c < /large"), /^seeded\nlocal\s*written\n7000\d$/);
  await sh(/run: (mesarch .*)$/.exec(output)[1]);
  t.regex(await inside("media/cdn", "cat /css/a /css/a.*"), /^changed\nlocal\s*written$/);
});

step("a tenant's services share volumes, and find their data again after a removal", async (t) => {
  const service = "MESARCH_IDENTITY=/root/ads.pem mesarch service";
  const apply = `${service} apply -p ads-media shop/sharing.yaml --var LEVEL=one`;
  await t.throwsAsync(sh(apply), { message: /x-mesarch: \{ role: NAME \}/ });
  await sh(`${apply} shop/role.yaml`);
  await inside("ads-media/app", "echo kept > /site/css/a");
  await sh(`${service} remove ads-media --yes && ${apply} shop/role.yaml`);
  t.is(await inside("ads-media/cdn", "stat -c %u /css/a; cat /css/a"), `${await sh("id -u mesarch-t-ads")}\nkept`);
});

step("a named volume follows its service through a rename, a removal, and back to the first name", async (t) => {
  const apply = (options = "") => sh(`mesarch service apply -p notes shop/notes.yaml ${options}`);
  const starts = (name: string) => inside(`notes/${name}`, "wc -l < /data/log");
  await apply();
  await sh("sed -i s/old:/new:/ shop/notes.yaml");
  t.regex(await apply(), /new: continues with the data of notes\/old/);
  t.is(await starts("new"), "2");
  t.regex(await apply(), /notes\/old: unchanged/);
  await sh("mesarch service remove notes --yes");
  t.regex(await apply(), /continues with the volumes that were kept/);
  t.is(await starts("new"), "3");
  await sh("sed -i s/new:/old:/ shop/notes.yaml");
  await apply("--prune");
  t.is(await starts("old"), "4");
  await sh("mesarch service remove notes --yes --detach");
});

step("a tenant without a role for volumes is warned of its image's volume", async (t) => {
  const output = await sh("MESARCH_IDENTITY=/root/ads.pem mesarch service apply -p ads-bare shop/bare.yaml --var LEVEL=one");
  t.regex(output, /warning.*\/srv\/rows is deleted when the instance is replaced/);
});

step("without the cluster network, a Compose file is refused with the command that enables it", async (t) => {
  await sh("mesarch network disable --yes");
  await t.throwsAsync(sh("mesarch service apply shop/compose.yaml"), { message: /needs the cluster network.*mesarch network enable/s });
});
