import { createSocket } from "node:dgram";
import { Resolver } from "node:dns/promises";
import { once } from "node:events";
import { connect } from "node:net";
import test from "ava";
import dns from "dns-packet";
import { freePorts } from "../../../../../../src/cli/dev/free-ports.ts";
import { resolve } from "../../../../../../src/frameworks/services/features/names/dns/answers.ts";
import { Discovery } from "../../../../../../src/frameworks/services/features/names/dns/discovery.ts";
import { serveDns } from "../../../../../../src/frameworks/services/features/names/dns/server.ts";

const instance = (index, address, isReady = true) => ({
  index,
  isReady,
  address,
  ports: [
    { name: "http", protocols: ["tcp"], address, port: 31_000 + index },
    { name: "stats", protocols: ["udp", "tcp"], address, port: 32_000 + index },
  ],
});
const SERVICES = {
  "web.shop": [instance(0, "10.0.0.1"), instance(1, "10.0.0.2", false), instance(2, "fd00::")],
  "0.web.shop": [instance(0, "10.6.6.6")],
  large: Array.from({ length: 250 }, (_, i) => instance(i, `10.1.0.${i}`)),
  idle: [],
};

async function server(t) {
  const [port] = await freePorts(1);
  const lookUp = async (name) => (name === "broken" ? Promise.reject(new Error("no instance is active")) : { instances: SERVICES[name] });
  const served = await serveDns({
    ip: "127.0.0.1",
    port: port!,
    resolve: (question) => resolve(question, { domains: ["svc.test"], server: "127.0.0.1", lookUp }),
  });
  t.teardown(() => served[Symbol.dispose]());
  const resolver = new Resolver({ timeout: 20_000, tries: 1 });
  resolver.setServers([`127.0.0.1:${port}`]);
  const ports = async (name) => (await resolver.resolveSrv(`${name}.svc.test`)).map((record) => record.port).sort((a, b) => a - b);
  return { port: port!, resolver, ports };
}

test("a service's name lists only ready instances, and an instance's name lists it before it is ready", async (t) => {
  const { resolver } = await server(t);
  t.deepEqual(await resolver.resolve4("Web.Shop.svc.test", { ttl: true }), [{ address: "10.0.0.1", ttl: 1 }]);
  t.deepEqual(await resolver.resolve6("web.shop.svc.test"), ["fd00::"]);
  t.deepEqual(await resolver.resolve4("1.web.shop.svc.test"), ["10.0.0.2"]);
  t.deepEqual(await resolver.resolve4("0.web.shop.svc.test"), ["10.0.0.1"]);
});

test("SRV records select ports by name and protocol, and their targets resolve", async (t) => {
  const { resolver, ports } = await server(t);
  t.deepEqual(await ports("web.shop"), [31_000, 31_002]);
  t.deepEqual(await ports("_stats._udp.web.shop"), [32_000, 32_002]);
  t.deepEqual(await ports("_web.shop._tcp"), [31_000, 31_002, 32_000, 32_002]);
  t.deepEqual(await ports("_http._web.shop._tcp"), [31_000, 31_002]);
  const targetOf = async (index) => (await resolver.resolveSrv(`${index}.web.shop.svc.test`))[0]!.name;
  t.deepEqual([await resolver.resolve4(await targetOf(0)), await resolver.resolve6(await targetOf(2))], [["10.0.0.1"], ["fd00::"]]);
});

test("an unknown service, one without instances, another domain and an outage have different codes", async (t) => {
  const { resolver } = await server(t);
  const codes = { "none.svc.test": "ENOTFOUND", "idle.svc.test": "ENODATA", "example.test": "EREFUSED", "broken.svc.test": "ESERVFAIL" };
  for (const [name, code] of Object.entries(codes)) await t.throwsAsync(resolver.resolve4(name), { code });
});

test("a long answer is truncated over UDP and complete over TCP, and malformed messages are ignored", async (t) => {
  const { port, ports } = await server(t);
  const socket = createSocket("udp4");
  t.teardown(() => socket.close());
  const questions = [{ type: "SRV", name: "large.svc.test" }] as any;
  const pointerLoop = Buffer.from("000100000001000000000000c00c00010001", "hex");
  for (const message of [Buffer.alloc(0), Buffer.alloc(2_000, 0xff), pointerLoop, dns.encode({ id: 6, type: "response", questions })])
    socket.send(message, port, "127.0.0.1");
  socket.send(dns.encode({ id: 7, type: "query", questions }), port, "127.0.0.1");
  const [response] = await once(socket, "message");
  t.true(response.length <= 512);
  t.like(dns.decode(response), { id: 7, flag_tc: true, answers: [{ type: "SRV" }] });
  t.is((await ports("large")).length, 100);
});

test("one address cannot take all TCP connections", async (t) => {
  const { port } = await server(t);
  const query = dns.streamEncode({ id: 1, type: "query", questions: [{ type: "A", name: "web.shop.svc.test" }] });
  const isAnswered = (localAddress) => {
    const socket = connect({ port, host: "127.0.0.1", localAddress }).on("error", () => {});
    t.teardown(() => socket.destroy());
    socket.write(query);
    return new Promise((resolve) => socket.once("data", () => resolve(true)).once("close", () => resolve(false)));
  };
  t.is((await Promise.all(Array.from({ length: 40 }, () => isAnswered("127.0.0.1")))).filter(Boolean).length, 32);
  t.true(await isAnswered("127.0.0.2"));
});

test("a standby answers from its last lookup while no instance is active", async (t) => {
  const entry = { instances: SERVICES["web.shop"] };
  let isActive = true;
  let requests = 0;
  const discovery = new Discovery(async () => (requests++, isActive ? entry : Promise.reject(new Error("unavailable"))));
  t.deepEqual(await Promise.all([discovery.lookUp("web.shop"), discovery.lookUp("web.shop")]), [entry, entry]);
  t.is(requests, 1);
  isActive = false;
  while (requests === 1) t.is(await discovery.lookUp("web.shop"), entry);
  await t.throwsAsync(discovery.lookUp("large"));
  t.deepEqual(await discovery.lookUp("../secrets"), {});
});

test("an invalidated answer is looked up again, but still serves while no instance is active", async (t) => {
  const entries = [{ instances: SERVICES["web.shop"] }, { instances: [] }];
  const discovery = new Discovery(async () => entries.shift() ?? Promise.reject(new Error("unavailable")));
  await discovery.lookUp("web.shop");
  for (let round = 0; round < 2; round++) {
    discovery.invalidate();
    t.deepEqual(await discovery.lookUp("web.shop"), { instances: [] });
  }
});
