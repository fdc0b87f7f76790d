/** `service forward` and `service cp` from outside a cluster with isolation and private ports, to containers that have no shell. */
import ava from "ava";
import { AppCluster } from "../../support/clusters/app-cluster/cluster.ts";
import { eventually } from "../../support/time/eventually.ts";

const test = ava.serial.skipIf(AppCluster.missing);
/** Hides /bin, so that the web server is the only program. */
const BARE = `touch .wh.bin; mkdir -p srv www; cp $BUSYBOX srv/httpd; echo hello > www/index.html; echo image > only-in-image
  echo secret > root-only; chmod 600 root-only; echo other > not-roots; chmod 600 not-roots; chown 7:7 not-roots
  ln -s /root www/absolute; ln -s ../../../../../../../../../../../../root www/relative`;

const PROJECT = `
name: shop
services:
  db:
    image: bare:1
    command: [/srv/httpd, -f, -p, "127.0.0.1:8000", -h, /data]
    expose: [8000]
    volumes: ["data:/data"]
    tmpfs: ["/small:size=1m"]
    x-mesarch: { minReadySeconds: 0, role: shop }
  locked:
    image: bare:1
    command: [/srv/httpd, -f, -p, "8000", -h, /www]
    network_mode: bridge
    user: "1000"
    read_only: true
    x-mesarch: { minReadySeconds: 0 }
  powerless:
    image: bare:1
    command: [/srv/httpd, -f, -p, "8000", -h, /www]
    cap_drop: [ALL]
    x-mesarch: { minReadySeconds: 0 }
volumes: { data: {} }`;

let cluster, host, laptop;
const ENVIRONMENT = "export MESARCH_TIMEOUT=2m";
const cp = (args) => laptop.run(`${ENVIRONMENT}; mesarch service cp ${args}`);
async function fails(t, args, code, message) {
  const outcome = await cp(args);
  t.regex(outcome.err, message);
  t.is(outcome.code, code);
}

async function forward(t, args) {
  const pid = await laptop.sh(`${ENVIRONMENT}; : > forward.log; mesarch service forward ${args} > forward.log 2>&1 & echo $!`);
  t.teardown(() => laptop.run(`kill ${pid}`));
  const log = await eventually("the local port", async () => /.*(Ctrl-C|error).*/s.exec(await laptop.sh("cat forward.log"))?.[0]);
  t.regex(log, /^127.0.0.1:\d+ -> port 8000/m);
  return `http://${/^127\S+/m.exec(log)![0]}`;
}

ava.before(async () => {
  if (AppCluster.missing) return;
  cluster = await AppCluster.start({ without: ["cron", "ingress"] });
  [host, laptop] = [cluster.hosts[0], cluster.outside];
  await laptop.provide("curl");
  await cluster.pushImage("bare:1", [BARE]);
  const token = await host.sh("mesarch token create framework shop --user 1000 --user root");
  await laptop.sh(`mesarch login --masters ${host.address}:6050 ${token}`);
  laptop.write("/root/compose.yaml", PROJECT);
  await laptop.sh(`${ENVIRONMENT}; mesarch service apply compose.yaml; head -c 30000000 /dev/urandom > large; echo text > small`);
});
ava.after.always(() => cluster?.[Symbol.asyncDispose]());

test("a file goes into a volume, and returns both by cp and through a port on the container's loopback", async (t) => {
  t.not((await laptop.run("mesarch service exec shop/db -- true")).code, 0, "the image has no shell");
  t.like(await cp("large shop/db:/data"), { code: 0 });
  t.like(await cp("shop/db:/data/large copied"), { code: 0 });
  const url = await forward(t, "shop/db 18000:8000");
  t.is(await laptop.sh(`cmp large copied; curl -sS ${url}/large | cmp - large; echo same`), "same");
  await laptop.sh(`${ENVIRONMENT}; mesarch service restart shop/db`);
  t.is(await laptop.sh(`curl -sS ${url}/large | cmp - large; echo same`), "same");
});

test("a container on the bridge is reached without a published port", async (t) => {
  t.is(await laptop.sh(`curl -sS ${await forward(t, "shop/locked 0:8000")}`), "hello");
});

test("paths are the container's, and no link leads to the host", async (t) => {
  await host.sh("echo host > /root/on-host");
  t.like(await cp("shop/db:/only-in-image ."), { code: 0 });
  for (const path of ["/root", "/www/absolute", "/www/relative", "/../../root"]) await fails(t, `shop/db:${path}/on-host .`, 3, /no such file/);
  await fails(t, "small shop/db:/www/absolute/planted", 3, /no such file/);
  await fails(t, "shop/db:/proc/1/root/only-in-image .", 4, /file system of the kernel/);
  await fails(t, "shop/db:/dev/zero .", 4, /not a regular file/);
  t.like(await cp("shop/db:/www ."), { code: 0 });
  t.is(await laptop.sh("readlink www/absolute; cat only-in-image www/index.html"), "/root\nimage\nhello");
});

test("the container's user, capabilities and mounts decide what is permitted", async (t) => {
  await fails(t, "shop/locked:/root-only .", 4, /permission denied/);
  await fails(t, "small shop/locked:/tmp", 4, /read-only/);
  await fails(t, "shop/powerless:/not-roots .", 4, /permission denied/);
  t.like(await cp("shop/db:/not-roots ."), { code: 0 });
  await fails(t, "large shop/db:/small", 1, /\/small\/large cannot be written: the disk is full/);
  t.regex((await cp("shop/db:/small leftovers")).err, /copied 0 files/);
  // A file that is a mount point cannot be replaced.
  t.like(await cp("small shop/powerless:/etc/hosts"), { code: 0 });
  t.like(await cp("shop/powerless:/etc/hosts ."), { code: 0 });
  t.is(await laptop.sh("cat hosts"), "text");
});
