import test, { type ExecutionContext } from "ava";
import { mkdir, mkdtemp, rm, symlink, writeFile } from "node:fs/promises";
import { hostname, tmpdir } from "node:os";
import { dirname, join } from "node:path";
import type { DnsDefault, DnsSettings } from "../../../src/core/model/containers/container-dns.ts";
import { openNameFiles } from "../../../src/agent/networks/name-files.ts";
import type { JoinedNetworks, NameFilesRequest } from "../../../src/core/interfaces/networks.ts";

const bridge: JoinedNetworks = { namespace: "/n", networks: [{ name: "bridge", addresses: ["172.30.0.2"] }], hostAddress: "172.30.0.1" };
const LOOPBACK = "127.0.0.1 localhost\n::1 localhost ip6-localhost ip6-loopback\n";

async function hostWith(t: ExecutionContext, files: Record<string, string>, defaults: DnsDefault[] = [], forwarder?: string) {
  const root = await mkdtemp(join(tmpdir(), "mesarch-name-files-"));
  t.teardown(() => rm(root, { recursive: true }));
  for (const [path, text] of Object.entries(files)) {
    await mkdir(dirname(join(root, path)), { recursive: true });
    await writeFile(join(root, path), text);
  }
  const warnings: (readonly string[])[] = [];
  const compose = openNameFiles({
    root,
    defaults,
    forwarderFor: async () => forwarder,
    hostIp: "10.9.0.1",
    onUnreachableServers: (substitutes) => warnings.push(substitutes),
  });
  const filesOf = (request: Partial<NameFilesRequest> = {}) =>
    compose({ hostname: "web", aliases: [], extraHosts: [], dns: {}, joined: bridge, isDocker: false, ...request });
  const resolverOf = async (request?: Partial<NameFilesRequest>) => (await filesOf(request))["resolv.conf"];
  return { root, warnings, filesOf, resolverOf };
}

test("a container finds itself, its group and the extra hosts, but not the entries of its host", async (t) => {
  const { filesOf } = await hostWith(t, { "etc/hosts": "127.0.1.1 node1\n" });
  const extraHosts = [{ name: "gateway", address: "host-gateway" }];
  t.like(await filesOf({ domainname: "corp.test", aliases: ["pod"], extraHosts }), {
    hostname: "web\n",
    hosts: `${LOOPBACK}172.30.0.1 gateway\n172.30.0.2 web.corp.test web pod\n`,
  });
  t.like(await filesOf({ extraHosts, joined: { namespace: "/n", networks: [] } }), { hosts: `${LOOPBACK}10.9.0.1 gateway\n127.0.1.1 web\n` });
});

test("on the host's network a container gets copies of the host's files, with its additions", async (t) => {
  const resolver = "# managed\nnameserver 127.0.0.53\nsearch corp.test\n";
  const { filesOf, resolverOf, warnings } = await hostWith(t, { "etc/hosts": "127.0.1.1 node1", "etc/resolv.conf": resolver });
  t.deepEqual(await filesOf({ hostname: undefined, joined: undefined, extraHosts: [{ name: "db", address: "10.0.0.9" }] }), {
    hostname: `${hostname()}\n`,
    hosts: "127.0.1.1 node1\n10.0.0.9 db\n",
    "resolv.conf": resolver,
  });
  t.is(await resolverOf({ joined: undefined, dns: { options: ["ndots:2"] } }), "search corp.test\noptions ndots:2\nnameserver 127.0.0.53\n");
  t.deepEqual(warnings, []);
});

test("name servers come from the task, the plugins, the agent's defaults or the host, in this order", async (t) => {
  const host = { "etc/resolv.conf": "nameserver 10.0.0.1\ndomain host.test\n" };
  const { resolverOf } = await hostWith(t, host, [{ isDocker: false, dns: { nameservers: ["10.0.0.2"] } }]);
  const withPlugins = (...all: DnsSettings[]): JoinedNetworks => ({ ...bridge, networks: all.map((dns) => ({ name: "n", addresses: [], dns })) });
  const joined = withPlugins(
    { nameservers: ["10.0.0.3"], domain: "a.test", options: ["ndots:2"] },
    { nameservers: ["10.0.0.3", "10.0.0.4"], domain: "b.test" },
  );
  t.is(await resolverOf({ isDocker: true }), host["etc/resolv.conf"]);
  t.is(await resolverOf(), "search host.test\nnameserver 10.0.0.2\n");
  t.is(await resolverOf({ joined }), "domain b.test\noptions ndots:2\nnameserver 10.0.0.3\nnameserver 10.0.0.4\n");
  t.is(await resolverOf({ dns: { nameservers: ["10.0.0.5"], search: [] } }), "nameserver 10.0.0.5\n");
});

test("a stub resolver behind a symbolic link is replaced by the servers that the container can reach", async (t) => {
  const { root, resolverOf, warnings } = await hostWith(t, {
    "etc/hosts": "",
    "run/systemd/resolve/stub-resolv.conf": "nameserver 127.0.0.53\noptions edns0\nsearch corp.test\n",
    "run/systemd/resolve/resolv.conf": "nameserver fd00::53\nnameserver fe80::1%eth0\nnameserver 10.0.0.1\nnameserver 127.0.0.1\n",
  });
  await symlink("../run/systemd/resolve/stub-resolv.conf", join(root, "etc/resolv.conf"));
  t.is(await resolverOf(), "search corp.test\noptions edns0\nnameserver 10.0.0.1\n");
  const joined = { ...bridge, networks: [{ name: "dual", addresses: ["10.1.0.2", "fd00::2"] }] };
  t.is(await resolverOf({ joined }), "search corp.test\noptions edns0\nnameserver fd00::53\nnameserver 10.0.0.1\n");
  t.deepEqual(warnings, []);
});

test("a host with only a loopback name server, or without the file, causes substitutes and one warning", async (t) => {
  for (const files of [{ "etc/resolv.conf": "nameserver 127.0.0.1\n" }, {}]) {
    const { resolverOf, warnings } = await hostWith(t, files);
    t.is(await resolverOf(), "nameserver 172.30.0.1\n");
    t.is(await resolverOf({ isDocker: true }), "nameserver 172.30.0.1\nnameserver 8.8.8.8\nnameserver 8.8.4.4\n");
    t.deepEqual(warnings, [["172.30.0.1"]]);
  }
});

test("the forwarder is a container's only name server unless it asks for others, and its group is searched first", async (t) => {
  const files = { "etc/resolv.conf": "search corp.test\nnameserver 10.0.0.2\n" };
  const { resolverOf, filesOf } = await hostWith(t, files, [], "169.254.53.53");
  t.is(await resolverOf({ searchDomain: "shop.x" }), "search shop.x corp.test\nnameserver 169.254.53.53\n");
  t.is(await resolverOf({ searchDomain: "shop.x", dns: { nameservers: ["10.0.0.9"] } }), "search corp.test\nnameserver 10.0.0.9\n");
  for (const searchDomain of ["x\nnameserver 10.0.0.9", `${"long.".repeat(49)}x`])
    t.is(await resolverOf({ searchDomain }), "search corp.test\nnameserver 169.254.53.53\n");
  const sharing = { joined: undefined, sharesHostFiles: true, searchDomain: "shop.x" };
  t.deepEqual(Object.keys(await filesOf(sharing)), ["resolv.conf"]);
  t.deepEqual(await (await hostWith(t, files)).filesOf(sharing), {});
});

test("on the host's network a container resolves its own name without a name server", async (t) => {
  const { filesOf } = await hostWith(t, { "etc/hosts": "127.0.1.1 node1\n" });
  t.like(await filesOf({ joined: undefined }), { hosts: "127.0.1.1 node1\n10.9.0.1 web\n" });
  t.like(await filesOf({ joined: undefined, hostname: "node1" }), { hosts: "127.0.1.1 node1\n" });
});

test("a container that does not use the forwarder finds its group's stable addresses in its hosts file", async (t) => {
  const { filesOf } = await hostWith(t, {}, [], "169.254.53.53");
  const addresses = { app: "198.18.0.1", db: "198.18.0.2", "tasks.app": "172.30.0.2", "tasks.db": "198.18.0.2", "shop-db-1": "198.18.0.2" };
  const names = Object.entries(addresses).map(([name, address]) => ({ name, addresses: [address] }));
  const request = { aliases: ["app"], groupNames: { names, isInForwarder: true } };
  const own = `${LOOPBACK}172.30.0.2 web app\n`;
  t.like(await filesOf(request), { hosts: own });
  t.like(await filesOf({ ...request, dns: { nameservers: ["10.0.0.53"] } }), { hosts: `${own}198.18.0.2 db\n` });
  t.like(await filesOf({ ...request, groupNames: { names, isInForwarder: false } }), { hosts: `${own}198.18.0.2 db\n` });
});
