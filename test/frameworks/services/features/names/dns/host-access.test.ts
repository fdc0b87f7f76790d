import { createSocket } from "node:dgram";
import { once } from "node:events";
import { connect } from "node:net";
import test from "ava";
import dns from "dns-packet";
import { freePorts } from "../../../../../../src/cli/dev/free-ports.ts";
import { AllowedClients } from "../../../../../../src/frameworks/services/features/names/dns/allowed-clients.ts";
import { resolve } from "../../../../../../src/frameworks/services/features/names/dns/answers.ts";
import { serveDns } from "../../../../../../src/frameworks/services/features/names/dns/server.ts";
import { HostAccessFollower } from "../../../../../../src/frameworks/services/features/names/dns/host-access.ts";
import { ManualClock } from "../../../../../support/time/manual-clock.ts";

const QUERY = { id: 1, type: "query", questions: [{ type: "A", name: "web.svc.test" }] } as any;
const RESTRICTED = { isRestricted: true, allowed: [], sources: "10.0.0.1 10.208.0.0/12 FD00:0::1", digest: 1, omittedHosts: 0 };

test("19.6 only an allowed client gets a response, over UDP and TCP", async (t) => {
  const [port = 0] = await freePorts(1);
  const clients = new AllowedClients(() => []);
  clients.set(["127.0.0.2"]);
  let lookups = 0;
  const lookUp = async () => ((lookups += 1), { instances: [] });
  using _server = await serveDns({
    ip: "127.0.0.1",
    port,
    allows: (client) => clients.allows(client),
    resolve: (question) => resolve(question, { domains: ["svc.test"], server: "127.0.0.1", lookUp }),
  });
  const sendUdp = async (from: string) => {
    const socket = createSocket("udp4").bind(0, from);
    t.teardown(() => socket.close());
    await new Promise((sent) => socket.send(dns.encode(QUERY), port, "127.0.0.1", sent));
    return socket;
  };
  const askTcp = async (localAddress: string): Promise<boolean> => {
    const socket = connect({ port, host: "127.0.0.1", localAddress }).end(dns.streamEncode(QUERY));
    t.teardown(() => socket.destroy());
    return new Promise((done) =>
      socket
        .on("data", () => done(true))
        .on("close", () => done(false))
        .on("error", () => {}),
    );
  };
  await once(await sendUdp("127.0.0.2"), "message");
  const lookupsPerQuery = lookups;
  await sendUdp("127.0.0.3");
  await once(await sendUdp("127.0.0.2"), "message");
  t.is(lookups, 2 * lookupsPerQuery);
  t.deepEqual([await askTcp("127.0.0.2"), await askTcp("127.0.0.3")], [true, false]);
});

function follow(t, first: () => unknown) {
  const clock = new ManualClock();
  const clients = new AllowedClients(() => ["172.30.0.1/16"]);
  const cluster = { respond: first, ingresses: [] as string[], reports: [] as string[][] };
  const operator = {
    hostAccess: async () => cluster.respond(),
    masters: async () => [{ address: "10.0.0.5:6050" }],
    reportClusterHosts: async (hosts) => cluster.reports.push(hosts),
  } as any;
  const knownHosts = () => ["127.0.0.1", ...cluster.ingresses];
  const follower = new HostAccessFollower({ operator, clock, knownHosts, setSources: (sources) => clients.set(sources), onError() {} });
  t.teardown(() => follower[Symbol.dispose]());
  const poll = async (): Promise<void> => {
    await new Promise(setImmediate);
    clock.advance(2_000);
    await new Promise(setImmediate);
  };
  return { cluster, poll, allowed: (...addresses: string[]) => addresses.filter((address) => clients.allows(address)) };
}

const noMaster = () => Promise.reject(new Error("no master"));

test("19.6 DNS is local until the setting is known, and keeps the list through an outage", async (t) => {
  const { cluster, poll, allowed } = follow(t, noMaster);
  const inside = ["172.30.0.9", "10.0.0.1", "::ffff:10.0.0.1", "10.208.3.2", "fd00::1"];
  await poll();
  t.deepEqual(allowed(...inside), ["172.30.0.9"]);
  for (const respond of [() => RESTRICTED, () => ({ ...RESTRICTED, sources: undefined }), noMaster]) {
    cluster.respond = respond;
    await poll();
    t.deepEqual(allowed(...inside, "10.0.0.2", "fd00::2"), inside);
  }
  cluster.respond = () => ({ isRestricted: false, sources: "", digest: 0 });
  await poll();
  t.deepEqual(allowed("10.0.0.2"), ["10.0.0.2"]);
});

test("19.6 the hosts of masters and ingresses are reported when one is new", async (t) => {
  const { cluster, poll } = follow(t, () => RESTRICTED);
  await poll();
  cluster.ingresses = ["10.0.0.7"];
  await poll();
  await poll();
  t.deepEqual(cluster.reports, [["10.0.0.5"], ["10.0.0.5", "10.0.0.7"]]);
});

test("18.12 a new ingress is reported while the leader holds the query for the list", async (t) => {
  const { cluster, poll } = follow(t, () => RESTRICTED);
  cluster.respond = () => new Promise(() => {});
  await poll();
  cluster.ingresses = ["10.0.0.7"];
  await poll();
  t.deepEqual(cluster.reports.at(-1), ["10.0.0.5", "10.0.0.7"]);
});
