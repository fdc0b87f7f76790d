/**
 * The manual's table of ports is enough. Four hosts get a firewall that is built from it, before they are set up. h3 and h4 have no
 * master, so no rule for masters can hide a port that agents need. Each test continues from the previous one.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import ava from "ava";
import { AppCluster } from "../../support/clusters/app-cluster/cluster.ts";
import { installContainerTools } from "../../support/hosts/container-tools.ts";
import { eventually } from "../../support/time/eventually.ts";

const test = ava.serial.skipIf(AppCluster.missing);
const MASTERS = 2;
const page = readFileSync(join(import.meta.dirname, "../../../docs/network/firewalls.md"), "utf8");
const rows = Array.from(page.matchAll(/^\| (\d.*) \|$/gm), ([, cells]) => cells.split(" | "));

let cluster, h1, h3, h4;

/** The set `dropped` records each connection that the firewall refuses. */
async function installFirewall(host, { addresses, outside }) {
  const masters = addresses.slice(0, MASTERS);
  const others = [outside.address];
  const sources = { masters, agents: addresses, "all hosts": addresses, users: others, clients: others, "load balancers": others };
  const rules = rows
    .filter(([, , daemon]) => daemon === "agent" || masters.includes(host.address))
    .map(([ports, protocols, , callers]) => {
      const admitted = callers.split(", ").flatMap((caller) => sources[caller]);
      return `ip saddr { ${admitted.join()} } meta l4proto { ${protocols.toLowerCase()} } th dport { ${ports} } accept`;
    });
  const table = `table inet documented {
    set dropped { type ipv4_addr . inet_proto . inet_service; flags dynamic; }
    chain input {
      type filter hook input priority 0; policy drop
      iif lo accept
      ct state established,related accept
      iifname "mesarch*" meta l4proto { tcp, udp } th dport { 9, 53 } accept
      ${rules.join("\n")}
      tcp flags == syn add @dropped { ip saddr . meta l4proto . th dport }
      meta l4proto udp add @dropped { ip saddr . meta l4proto . th dport }
    }
    chain forward {
      type filter hook forward priority 0; policy drop
      iifname "mesarch*" accept
      oifname "mesarch*" accept
    }
  }\n`;
  host.write("/root/firewall.nft", table);
  await installContainerTools(host);
  await host.sh("nft -f firewall.nft");
}

async function droppedBy(host) {
  const { set } = JSON.parse(await host.sh("nft --json --numeric list set inet documented dropped")).nftables.at(-1);
  return (set.elem ?? []).map(({ concat: [source, protocol, port] }) => `${host.name}:${port} from ${source}, IP protocol ${protocol}`);
}

/** Returns the service's page, from each ingress. */
function pages() {
  const read = async (ingress) => {
    const { status, body } = await cluster.client.request(ingress, "http://notes.test/");
    return status === 200 && body;
  };
  return Promise.all(cluster.addresses.slice(0, MASTERS).map((ingress) => eventually(`the route on ${ingress}`, () => read(ingress))));
}

function apply(extension) {
  const web = {
    image: "registry.example/notes:1",
    command: "httpd -f -p 8000 -h /data",
    init: true,
    expose: [8000],
    volumes: ["data:/data"],
    "x-mesarch": { routes: [{ host: "notes.test" }], ...extension },
  };
  h1.write("/root/compose.yaml", JSON.stringify({ name: "notes", services: { web }, volumes: { data: { "x-mesarch": { size: "256m" } } } }));
  return h1.sh("mesarch service apply compose.yaml 2>&1");
}

ava.before(async () => {
  if (AppCluster.missing) return;
  cluster = await AppCluster.start({ hosts: 4, masters: MASTERS, install: installFirewall });
  [h1, , h3, h4] = cluster.hosts;
  await cluster.pushImage("notes:1");
});

ava.afterEach.always(async (t) => {
  if (!t.passed && cluster !== undefined) t.log(await Promise.all(cluster.hosts.map(droppedBy)), await cluster.logs());
});

ava.after.always(() => cluster?.[Symbol.asyncDispose]());

test("each ingress serves a container on a host without a master", async (t) => {
  await h1.sh("for host in h1 h2 h4; do mesarch agent deactivate $host; done");
  await apply({ durability: { copies: 1 } });
  await h1.sh("mesarch service exec notes/web -- sh -c 'echo kept > /data/index.html'");
  t.deepEqual(await pages(), ["kept\n", "kept\n"]);
});

test("a volume and an image pass between two hosts without a master", async (t) => {
  // Only h3 can now give h4 the image.
  await h4.sh(`nft 'add chain inet documented output { type filter hook output priority 0; }'
    nft add rule inet documented output ip daddr ${cluster.outside.address} tcp dport 80 reject`);
  await h1.sh("mesarch agent activate h4");
  const view = async () => (await cluster.admin.callServices("GET", "/mesarch/v1/services/notes/web")).copies[0];
  await eventually("the copy", async () => (await view()).copies[0].state === "current");
  t.like(await view(), { host: "h3", copies: [{ host: "h4" }] });
  await h1.sh("mesarch data move notes/web");
  t.like(await view(), { host: "h4" });
  t.deepEqual(await pages(), ["kept\n", "kept\n"]);
});

test("the commands work on each master's host, and no firewall has dropped a connection", async (t) => {
  for (const host of cluster.hosts.slice(0, MASTERS)) {
    await host.sh("mesarch cron list; mesarch service logs notes/web");
    t.regex((await host.run("mesarch doctor")).out, /no rule of this host is known to block the cluster/);
  }
  t.deepEqual((await Promise.all(cluster.hosts.map(droppedBy))).flat(), []);
});

test("the firewall drops what the table does not allow", async (t) => {
  await eventually("a dropped connection", async () => {
    await h3.run(`curl --max-time 1 http://${h1.address}:6052`);
    return (await droppedBy(h1)).length > 0;
  });
  t.deepEqual(await droppedBy(h1), [`h1:6052 from ${h3.address}, IP protocol 6`]);
});
