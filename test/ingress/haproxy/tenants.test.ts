/** One owner's certificates and reloads must not affect another owner. */
import { once } from "node:events";
import { readdirSync, readFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import ava from "ava";
import { freePorts } from "../../../src/cli/dev/free-ports.ts";
import { findWait } from "../../../src/frameworks/routing/waiting.ts";
import { STEPS_PER_TURN } from "../../../src/ingress/certificates.ts";
import { MAX_SEPARATE_QUERIES } from "../../../src/ingress/haproxy/control.ts";
import { RETRY_MS } from "../../../src/ingress/ingress.ts";
import { MIN_SPARE_SLOTS } from "../../../src/ingress/plan.ts";
import { acceptsConnections } from "../../../src/util/net/ports.ts";
import { selfSigned } from "../../frameworks/services/features/routes/self-signed.ts";
import { eventually } from "../../support/time/eventually.ts";
import { IngressTools } from "../../support/hosts/host-programs.ts";
import { LOOPBACK, openRig, service } from "./rig.ts";

const test = ava.serial.skipIf(IngressTools.missing);

const owned = (owner, routes, ...backends) => ({ owner, ...service(routes, ...backends) });
const hostNames = (count) => Array.from({ length: count }, (_, i) => `h${i}.ads.test`);
const https = (hosts) => hosts.map((host) => `https://${host}`);
const sharing = (hosts, certificate) => Object.fromEntries(hosts.map((host) => [host, certificate]));
const manyNames = (count) => Array.from({ length: count }, (_, i) => `${"x".repeat(50)}${i}.test`);
const waitOf = (rig, owner, name) => findWait(rig.ingress.status().waiting ?? [], owner, name)?.reason;
const untilOldWorkers = (rig, count) => eventually(`${count} old workers`, async () => (await rig.haproxy.processes()).oldWorkers.length === count);
const UNKNOWN_NAME = { message: /unrecognized name/ };

test("a certificate of many hosts is loaded and saved once, and its hosts change without a reload", async (t) => {
  const rig = await openRig(t);
  const hosts = hostNames(1_200);
  const services = { ads: owned("ads", https(hosts), await rig.instance("ads")) };
  const [first, renewed] = [rig.certificate("*.ads.test"), rig.certificate("*.ads.test")];
  await rig.apply(services, sharing(hosts, first));
  const worker = await rig.worker();
  const files = readdirSync(join(rig.options.directory, "haproxy-config")).filter((name) => name.endsWith(".pem"));
  t.is(files.length, 2, "the certificate and the placeholder");

  await rig.firstTurn(services, sharing(hosts, renewed));
  t.false(rig.ingress.hasMoreTurns);
  for (const host of [hosts[0], hosts.at(-1)]) t.is(await rig.get(host, { ca: renewed.chain }), "ads");
  await rig.apply(services, { ...sharing(hosts.slice(2), renewed), [hosts[1]]: first });
  await t.throwsAsync(rig.get(hosts[0], { ca: renewed.chain }), UNKNOWN_NAME);
  t.deepEqual([await rig.get(hosts[1], { ca: first.chain }), await rig.get(hosts[2], { ca: renewed.chain })], ["ads", "ads"]);
  await rig.apply(services);
  await t.throwsAsync(rig.get("unused.invalid", { ca: first.chain }), UNKNOWN_NAME);
  await rig.apply(services, sharing(hosts, renewed));
  t.is(await rig.worker(), worker);

  await rig.ingress.save();
  t.is(readFileSync(join(rig.options.directory, "table.jsonl"), "utf8").split("BEGIN CERTIFICATE").length, 2);
  await rig.haproxy.stop(0);
  await rig.startDaemon();
  t.is(await rig.get(hosts.at(-1), { ca: renewed.chain }), "ads");
});

test("another owner's route, instance and certificate take effect in the first turn of a large change", async (t) => {
  const rig = await openRig(t);
  const hosts = hostNames(4 * STEPS_PER_TURN);
  const [ads, dead, pay] = [await rig.instance("ads"), await rig.instance("dead"), await rig.instance("pay")];
  const certificates = Object.fromEntries(await Promise.all([...hosts, "pay.test"].map(async (host) => [host, await selfSigned(host)])));
  const crowd = Array.from({ length: 500 }, (_, i) => ({ ...ads, id: i.toString(16).padStart(32, "0") }));
  await rig.apply({ ads: owned("ads", https(hosts), ...crowd), pay: owned("pay", ["old.test"], dead) });
  const worker = await rig.worker();
  const services = { ads: owned("ads", https(hosts), ads), pay: owned("pay", ["https://pay.test"], pay) };
  await rig.firstTurn(services, certificates);
  t.is(await rig.get("pay.test", { ca: certificates["pay.test"].chain }), "pay");
  const last = () => rig.get(hosts.at(-1), { ca: certificates[hosts.at(-1)].chain });
  await t.throwsAsync(last(), UNKNOWN_NAME);
  t.true(rig.ingress.status().draining.includes(crowd.at(-1).id), "its kill must wait");
  await rig.apply(services, certificates);
  t.is(await last(), "ads");
  t.is(await rig.worker(), worker);
});

test("a certificate that the worker refuses causes no reload, and a host's next owner does not inherit one", async (t) => {
  const rig = await openRig(t);
  const web = await rig.instance("web");
  const [good, other] = [rig.certificate("a.test"), rig.certificate("a.test")];
  const weak = await selfSigned("a.test", undefined, { name: "RSASSA-PKCS1-v1_5", modulusLength: 512, publicExponent: Uint8Array.of(1, 0, 1) });
  const publish = (owner, certificate) => rig.apply({ web: owned(owner, ["https://a.test"], web) }, { "a.test": certificate });
  await publish("ads", good);
  const worker = await rig.worker();
  for (const refused of [weak, { chain: good.chain, key: other.key }]) {
    await publish("ads", refused);
    t.is(await rig.get("a.test", { ca: good.chain }), "web");
  }
  await publish("ads", other);
  await publish("ads", good);
  await publish("pay", weak);
  await t.throwsAsync(rig.get("a.test", { ca: good.chain }), UNKNOWN_NAME);
  t.is(await rig.worker(), worker);
});

test("a certificate of 60 KiB needs no reload", async (t) => {
  const rig = await openRig(t);
  const services = { web: service(["https://a.test"], await rig.instance("web")) };
  const large = rig.certificate("a.test", ...manyNames(740));
  await rig.apply(services);
  const worker = await rig.worker();
  await rig.apply(services, { "a.test": large });
  t.is(await rig.get("a.test", { ca: large.chain }), "web");
  t.is(await rig.worker(), worker);
});

test("an owner's reloads close no connection, wait at its limit, and leave room for another owner's port", async (t) => {
  const rig = await openRig(t, { maxOldWorkers: 2, maxHeaderSize: 16_384 });
  const web = await rig.instance("web");
  const [port, newPort] = await freePorts(2);
  const services = { ads: owned("ads", ["https://ads.test"], web), pay: owned("pay", [port], web) };
  await rig.apply(services);
  await untilOldWorkers(rig, 0);
  const [sockets, certificates] = [[], []];
  for (let round = 0; round < 6; round++) {
    sockets.push(await rig.webSocket("any", port));
    certificates.push(rig.certificate("ads.test", ...manyNames(300)));
    await rig.apply(services, { "ads.test": certificates.at(-1) });
  }
  t.is(await rig.get("ads.test", { ca: certificates[1].chain }), "web");
  t.deepEqual([waitOf(rig, "ads", "ads.test"), waitOf(rig, "pay", port)], ["old_workers", undefined]);

  await rig.apply({ ...services, pay: owned("pay", [port, newPort], web) }, { "ads.test": certificates.at(-1) });
  t.is(await rig.get("any", { port: newPort }), "web");
  t.is(await rig.get("ads.test", { ca: certificates.at(-1).chain }), "web");
  for (const socket of sockets) t.is(await socket.echo("open"), "open");
});

test("a port closes and opens again without a reload, and a later reload opens it too", async (t) => {
  const rig = await openRig(t);
  const web = await rig.instance("web");
  const [port, otherPort] = await freePorts(2);
  const publish = (...ports) => rig.apply({ db: service(ports, web) });
  await publish(port);
  const worker = await rig.worker();
  const socket = await rig.webSocket("any", port);
  await publish();
  t.false(await acceptsConnections({ host: LOOPBACK, port }));
  t.is(await socket.echo("open"), "open");
  const intruder = createServer().listen(port, LOOPBACK).unref();
  await once(intruder, "listening");
  await publish(port);
  t.deepEqual(rig.ingress.status().failedPorts, [port]);
  await once(intruder.close(), "close");
  rig.now += RETRY_MS;
  await rig.ingress.maintain();
  t.is(await rig.get("any", { port }), "web");
  t.is(await rig.worker(), worker);

  await publish();
  await publish(port, otherPort);
  t.deepEqual([await rig.get("any", { port }), await rig.get("any", { port: otherPort })], ["web", "web"]);
});

test("an owner that keeps creating services leaves spare slots for the others", async (t) => {
  const rig = await openRig(t, { maxOldWorkers: 1 });
  const web = await rig.instance("web");
  const churn = (i) => ({ [`ads-${i}`]: owned("ads", [`h${i}.ads.test`], web) });
  await rig.apply(churn(0));
  await untilOldWorkers(rig, 0);
  await rig.webSocket("h0.ads.test");
  const last = 2 * MIN_SPARE_SLOTS;
  for (let i = 1; i <= last; i++) await rig.apply(churn(i));
  t.is(waitOf(rig, "ads", `h${last}.ads.test`), "old_workers");
  const worker = await rig.worker();
  await rig.apply({ ...churn(last), pay: owned("pay", ["pay.test"], web) });
  t.is(await rig.get("pay.test"), "web");
  t.is(await rig.worker(), worker);
});

test("the instances of many services drain together", async (t) => {
  const rig = await openRig(t);
  const web = await rig.instance("web");
  const services = (...backends) => Object.fromEntries(hostNames(MAX_SEPARATE_QUERIES + 8).map((host) => [host, service([host], ...backends)]));
  await rig.apply(services(web));
  const sockets = await Promise.all(hostNames(MAX_SEPARATE_QUERIES + 8).map((host) => rig.webSocket(host)));
  await rig.apply(services());
  t.deepEqual(rig.ingress.status().draining, [web.id]);
  await rig.apply({ ...services(), db: service(await freePorts(1)) });
  t.deepEqual(rig.ingress.status().draining, [web.id], "in the old worker");
  for (const socket of sockets) socket.close();
  await rig.untilDraining();
});
