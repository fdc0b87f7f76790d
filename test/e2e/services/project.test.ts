/**
 * A Compose project that a laptop builds with buildah, and deploys on three secured hosts without a registry. nginx resolves the
 * application once, and the application shares a volume with a worker. Each test continues from the previous one.
 */
import ava from "ava";
import { AppCluster } from "../../support/clusters/app-cluster/cluster.ts";
import { BASE_LAYER, programLayer } from "../../support/clusters/app-cluster/layers.ts";
import { eventually } from "../../support/time/eventually.ts";
import { missingProgram } from "../../support/hosts/host-programs.ts";
import { makeLayer } from "../../agent/images/image-world.ts";

const missing = AppCluster.missing ?? missingProgram("buildah", "nginx");
const test = ava.serial.skipIf(missing);
const TIMEOUT_MS = 900_000;

const FILES = {
  "compose.yaml": `
name: photos
services:
  proxy:
    build: ./proxy
    ports: ["80:80"]
    depends_on: [app]
    deploy: { replicas: 3, placement: { max_replicas_per_node: 1 } }
  app:
    build: &app { context: ./app, args: [VERSION] }
    expose: [8000]
    volumes: [photos:/photos, ./albums:/albums]
    deploy: { update_config: { order: start-first, monitor: 1s } }
    x-mesarch: { durability: { copies: 1, everySeconds: 4 } }
  worker:
    build: *app
    command: /worker
    volumes: [photos:/photos]
    x-mesarch: { minReadySeconds: 0 }
volumes:
  photos: { x-mesarch: { size: 64m } }`,
  "proxy/Dockerfile": `FROM scratch
ADD base.tar /
COPY nginx.conf /
EXPOSE 80
CMD ["/usr/bin/nginx", "-e", "stderr", "-c", "/nginx.conf"]`,
  "proxy/nginx.conf": `daemon off; master_process off; user nobody nogroup; pid /tmp/pid;
events {}
http {
  access_log off;
  ${["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((name) => `${name}_temp_path /tmp/${name};`).join(" ")}
  server {
    listen 80;
    location / { proxy_pass http://app:8000; }
    location = /resolved { resolver 127.0.0.11; set $upstream app; proxy_pass http://$upstream:8000/version; }
  }
}`,
  "app/Dockerfile": `FROM scratch
ADD base.tar /
COPY --chmod=755 worker /
COPY --chmod=755 upload /www/cgi-bin/
ARG VERSION
COPY version-$VERSION /www/version
ENV PATH=/bin
CMD ["sh", "-c", "ln -s /photos /albums /www; trap exit TERM; httpd -f -p 8000 -h /www & wait"]`,
  "app/version-1": "1",
  "app/version-2": "2",
  "app/upload": "#!/bin/sh\necho $QUERY_STRING > /photos/$QUERY_STRING.raw; printf 'Content-Type: text/plain\\n\\nstored'",
  "app/worker": `#!/bin/sh
trap exit TERM
while sleep 0.2; do for raw in /photos/*.raw; do [ ! -s $raw ] || { tr a-z A-Z < $raw > /photos/next; mv /photos/next \${raw%.raw}; rm $raw; }; done; done`,
  "albums/holiday": "from the laptop",
};

let cluster, laptop;

const sh = (script) => laptop.sh(`export MESARCH_TIMEOUT=2m STORAGE_DRIVER=vfs; ${script} 2>&1`);
const apply = (version) => sh(`VERSION=${version} mesarch service apply photos/compose.yaml --publish`);
const service = (name) => cluster.admin.callServices("GET", `/mesarch/v1/services/photos/${name}`);
const instancesOf = async (name) => (await service(name)).instances.filter(({ isReady }) => isReady);
const tasksOf = async (name) => (await instancesOf(name)).map(({ taskId }) => taskId).sort();

/** Waits until the path has this text through every given host. */
async function expectPage(t, hosts, path, text) {
  for (const { address } of hosts) {
    await eventually(`${path} through ${address}`, async () => {
      const exchange = await cluster.client.request(address, `http://${address}${path}`);
      if (exchange.body.trim() !== text) throw new Error(JSON.stringify(exchange));
      return t.is(exchange.status, 200);
    });
  }
}

async function processPhoto(t, hosts, name) {
  await expectPage(t, hosts.slice(0, 1), `/cgi-bin/upload?${name}`, "stored");
  await expectPage(t, hosts, `/photos/${name}`, name.toUpperCase());
}

ava.before(async () => {
  if (missing) return;
  cluster = await AppCluster.start({ hosts: 3, hostsDiffer: true, without: ["cron"] });
  laptop = cluster.outside;
  await laptop.provide("buildah");
  laptop.write("/etc/containers/policy.json", JSON.stringify({ default: [{ type: "insecureAcceptAnything" }] }));
  for (const [path, text] of Object.entries(FILES)) laptop.write(`/root/photos/${path}`, text);
  laptop.write("/root/photos/app/base.tar", (await makeLayer(BASE_LAYER)).bytes);
  laptop.write("/root/photos/proxy/base.tar", (await makeLayer(`${BASE_LAYER}\n${programLayer("nginx")}`)).bytes);
  laptop.write("/root/token", await cluster.hosts[0].sh("mesarch token create admin laptop"));
  await sh(`mesarch login --masters ${cluster.addresses.join()} < token`);
});

ava.afterEach.always(async (t) => {
  if (!t.passed && cluster !== undefined) t.log(await cluster.logs());
});

ava.after.always(() => cluster?.[Symbol.asyncDispose]());

test("apply builds and uploads the images, and runs the services that share a volume on one host", async (t) => {
  t.timeout(TIMEOUT_MS);
  const output = await apply(1);
  t.regex(output, /image proxy: uploaded .*, stored on [23] hosts/);
  const [[app], [worker]] = await Promise.all(["app", "worker"].map(instancesOf));
  t.is(app.host, worker.host);
  t.regex(output, new RegExp(`share.* on ${app.host}`));
  await expectPage(t, cluster.hosts, "/version", "1");
  await expectPage(t, cluster.hosts, "/resolved", "1");
  await expectPage(t, cluster.hosts, "/albums/holiday", "from the laptop");
  await processPhoto(t, cluster.hosts, "first");
});

test("an update sends only its new layer, fails no request, and leaves nginx running", async (t) => {
  t.timeout(TIMEOUT_MS);
  const proxies = await tasksOf("proxy");
  await cluster.client.start(cluster.addresses, "http://photos.example/version", "GET", 400);
  const output = await apply(2);
  t.regex(output, /image proxy: the cluster has it already/);
  t.regex(output, /image app: uploaded [\d.]+ ?KiB of [\d.]+ ?MiB/);
  await cluster.client.progress();
  const exchanges = await cluster.client.stop();
  t.deepEqual(
    exchanges.filter(({ status }) => status !== 200),
    [],
  );
  t.deepEqual([...new Set(exchanges.map(({ body }) => body.trim()))], ["1", "2"]);
  t.deepEqual(await tasksOf("proxy"), proxies);
  await processPhoto(t, cluster.hosts, "second");
});

test("tmpfs volumes, an empty dns_search and a port without a host port work", async (t) => {
  t.timeout(TIMEOUT_MS);
  const image = await cluster.pushImage("tool");
  const serve = (script, keys) => ({ image, command: ["sh", "-c", `${script}; exec httpd -f -p 9000 -h /tmp`], init: true, ...keys });
  const tmpfs = (o) => ({ driver_opts: { type: "tmpfs", device: "tmpfs", o } });
  const services = {
    reader: serve("ln -s /shared/note /tmp/index.html", { user: "1002", ports: ["9000"], volumes: ["shared:/shared:ro"] }),
    writer: serve(
      "echo note > /shared/note; { stat -f -c %T /own; stat -c %u /own; stat -c %a /shared; grep search /etc/resolv.conf; } > /tmp/index.html",
      {
        user: "1001",
        ports: ["9000:9000"],
        dns_search: "",
        volumes: ["own:/own", "shared:/shared"],
      },
    ),
  };
  const volumes = { own: tmpfs("size=8m,uid=1001"), shared: tmpfs("size=64m") };
  laptop.write("/root/keys/compose.yaml", JSON.stringify({ services, volumes, "x-mesarch": { defaultMemReservation: "32m" } }));
  t.regex(await sh("mesarch service apply keys/compose.yaml --publish"), /reader: port 9000 has no host port.* uses 29000/);
  const [host] = cluster.hosts;
  const page = (port) => eventually(`port ${port}`, () => host.sh(`curl -fsS http://${host.address}:${port}/`));
  t.regex(await page(9000), /^tmpfs\n1001\n1777\nsearch keys\.\S*services\.mesarch$/);
  t.is(await page(29000), "note");
  t.notRegex(await sh("mesarch service apply keys/compose.yaml --publish"), /: (update|restart)/);
  await sh("mesarch service remove keys --yes");
});

test("8.21 a host on which containers fail is listed and blamed, is their last choice, and still runs commands", async (t) => {
  t.timeout(TIMEOUT_MS);
  const host = cluster.hosts[2];
  const onHost = `--constraint hostname:IS:${host.name}`;
  const problems = async () => JSON.parse(await sh("mesarch status -o json")).problems.filter(({ kind }) => kind === "host");
  await host.sh(`cd /usr/local/sbin; cp runc working; sed -i '1a case " $* " in *" run "*) echo no namespaces >\\&2; exit 1; esac' runc`);
  t.regex(await sh(`! mesarch run --image tool ${onHost} -- true`), /the container runtime exited with status 1: no namespaces/);
  await eventually("the listed host", async () => (await problems()).length > 0);
  t.like(await problems(), [{ cause: `not even an empty container starts on ${host.name}: no namespaces` }]);
  t.regex(await sh(`mesarch run ${onHost} -- echo plain`), /^plain$/m);
  t.notRegex(await sh("mesarch run --image tool --instances 6 -- true"), new RegExp(`launched on ${host.name}`));

  await host.sh("cd /usr/local/sbin; mv working runc");
  await eventually("the end of the problem", async () => (await problems()).length === 0);
  t.regex(await sh(`mesarch run --image tool ${onHost} -- echo contained`), /^contained$/m);
});

test("doctor skips the checks that a user without a login or rights cannot make", async (t) => {
  t.timeout(TIMEOUT_MS);
  const { out } = await cluster.hosts[1].run("HOME=/nonexistent setpriv --reuid 65534 --regid 65534 --clear-groups mesarch doctor -o json");
  const { items } = JSON.parse(out);
  t.deepEqual(
    items.filter(({ status }) => status === "failure"),
    [],
  );
  t.like(
    items.find(({ check }) => check === "cluster"),
    { status: "skipped", message: "the masters answer only users with a login" },
  );
});

test("after the loss of their host, the application and the worker continue from the copy, behind the same nginx", async (t) => {
  t.timeout(TIMEOUT_MS);
  const [{ host: name }] = await instancesOf("app");
  const victim = cluster.hosts.find((host) => host.name === name);
  const survivors = cluster.without(victim);
  const proxies = (await instancesOf("proxy")).flatMap(({ host, taskId }) => (host === name ? [] : taskId)).sort();
  const start = Date.now();
  await eventually("a newer copy", async () => (await service("volumes")).copies[0].copies[0]?.takenAt > start);
  await victim.cutPower();
  await eventually("the silence", async () => (await service("volumes")).copies[0].hostState === "silent");
  t.regex(await sh("mesarch service status photos/app"), /mesarch data restore copy/);
  await sh("mesarch data restore copy photos/volumes --host-is-off --yes");

  await expectPage(t, survivors, "/version", "2");
  await expectPage(t, survivors, "/photos/second", "SECOND");
  await expectPage(t, survivors, "/albums/holiday", "from the laptop");
  await processPhoto(t, survivors, "third");
  t.deepEqual(await tasksOf("proxy"), proxies);
});

test("nginx reaches the application while every daemon of mesarch is stopped", async (t) => {
  t.timeout(TIMEOUT_MS);
  const names = new Set((await instancesOf("proxy")).map(({ host }) => host));
  const hosts = cluster.hosts.filter(({ name }) => names.has(name));
  for (const host of hosts) for (const daemon of ["agent", "ingress", "services", "master"]) await cluster.signal(host, daemon, "STOP");
  await expectPage(t, hosts, "/resolved", "2");
  await processPhoto(t, hosts, "fourth");
});
