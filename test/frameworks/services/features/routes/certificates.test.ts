import test from "ava";
import { FeedCopy } from "../../../../../src/frameworks/routing/feed-copy.ts";
import { feedPage } from "../../../../../src/frameworks/services/features/routes/machine/feed-pages.ts";
import { beginOrder, completeOrder, enableAcme, failOrder } from "../../../../../src/frameworks/services/features/routes/machine/acme-orders.ts";
import { nextOrder, orderDueAt } from "../../../../../src/frameworks/services/features/routes/machine/order-schedule.ts";
import { putSecret, removeSecret } from "../../../../../src/frameworks/services/machine/secrets/secrets.ts";
import { SimulatedCluster } from "../../driver.ts";
import { DAY_MS, selfSigned } from "./self-signed.ts";
import { TableReader } from "./table-reader.ts";

const host = "shop.example";
const settings = { directory: "https://ca.invalid/", accountKey: "key" };

function start() {
  const cluster = new SimulatedCluster(0);
  const reader = new TableReader(cluster);
  reader.report();
  return {
    cluster,
    reader,
    publish: (tls) => cluster.apply({ instances: 0, routes: [{ host, tls }] }),
    store: (pem: string) => cluster.command((state) => putSecret(state, "", "tls", Buffer.from(pem))),
    problem: () => cluster.service().routes[0].problem,
    waitMs: () => cluster.command((state) => Math.max(0, orderDueAt(state, host) - state.now)),
  };
}

test("a secret's certificate is published without its other text, and replaced with the secret", async (t) => {
  const { cluster, reader, publish, store, problem } = start();
  const [old, unrelated] = [await selfSigned(host, cluster.now - 80 * DAY_MS), await selfSigned("*.example.com", cluster.now)];
  t.throws(() => publish({ secret: "tls" }), { message: /no secret named/ });
  store(unrelated.pem);
  t.throws(() => publish({ secret: "tls" }), { message: /other names/ });
  store(`a comment\n${old.key}more text\n${old.chain}`);
  publish({ secret: "tls" });
  t.deepEqual(reader.read().certificates, { [host]: { chain: old.chain, key: old.key } });
  t.is(problem().code, "certificate_expiring");
  const { pem, key } = await selfSigned(host, cluster.now);
  store(pem);
  t.is(reader.read().certificates[host].key, key);
  t.is(problem(), undefined);
  publish(undefined);
  t.deepEqual(reader.read().certificates, {});
});

test("a secret that a route uses can be neither removed nor made unusable", async (t) => {
  const { cluster, publish, store } = start();
  const [good, other] = [await selfSigned(host), await selfSigned(host)];
  const weak = await selfSigned(host, undefined, { name: "RSASSA-PKCS1-v1_5", modulusLength: 1024, publicExponent: new Uint8Array([1, 0, 1]) });
  store(good.pem);
  publish({ secret: "/tls" });
  t.throws(() => store(good.chain), { message: /no private key/ });
  t.throws(() => store(good.chain + other.key), { message: /does not belong/ });
  t.throws(() => store(good.chain.slice(0, 100) + good.key), { message: /damaged/ });
  t.throws(() => store(weak.pem), { message: /2048/ });
  t.throws(() => cluster.command((state) => removeSecret(state, "", "tls")), { code: "conflict" });
});

test("nothing is ordered before an admin enables ACME and an ingress serves HTTP", (t) => {
  const { cluster, reader, publish, problem } = start();
  const next = () => cluster.command((state) => nextOrder(state, new Set()));
  publish("auto");
  t.deepEqual([next(), problem().code], [undefined, "acme_disabled"]);
  cluster.command((state) => enableAcme(state, settings));
  t.deepEqual([next(), problem().code], [host, "certificate_pending"]);
  reader.report({ httpPort: undefined });
  t.is(next(), undefined);
});

test("orders back off across takeovers, until the settings are stored again", (t) => {
  const { cluster, publish, waitMs } = start();
  publish("auto");
  cluster.command((state) => enableAcme(state, settings));
  for (const minutes of [1, 3, 9, 27, 81, 243, 729, 1_440, 1_440]) {
    cluster.command((state) => beginOrder(state, host));
    cluster.takeOver();
    t.is(Math.round(waitMs() / 60_000), minutes);
  }
  cluster.command((state) => enableAcme(state, settings));
  t.is(waitMs(), 0);
});

test("a certificate is stored encrypted, is due after two thirds of its life, and outlasts a failed renewal and its route", async (t) => {
  const { cluster, reader, publish, problem, waitMs } = start();
  const { pem, key } = await selfSigned(host, cluster.now);
  publish("auto");
  cluster.command((state) => {
    enableAcme(state, settings);
    completeOrder(state, host, settings.directory, pem);
    t.deepEqual(
      state.writes.map(({ secret }) => secret),
      [true, true],
    );
  });
  publish(undefined);
  cluster.takeOver();
  publish("auto");
  t.is(Math.round(waitMs() / DAY_MS), 60);
  cluster.command((state) => enableAcme(state, { ...settings, directory: "https://other.invalid/" }));
  t.is(waitMs(), 0);
  cluster.command((state) => beginOrder(state, host));
  cluster.command((state) => failOrder(state, host, "no such name"));
  t.regex(problem().message, /expires at .* no such name/);
  t.is(reader.read().certificates[host].key, key);
});

test("a certificate of many hosts is sent once", async (t) => {
  const { cluster, store } = start();
  const hosts = Array.from({ length: 640 }, (_, i) => `h${i}.${host}`);
  store((await selfSigned(`*.${host}`, cluster.now)).pem);
  for (let i = 0; i < hosts.length; i += 32) {
    cluster.apply({ id: `/s${i}`, instances: 0, routes: hosts.slice(i, i + 32).map((each) => ({ host: each, tls: { secret: "tls" } })) });
  }
  const reader = { copy: new FeedCopy(), position: undefined };
  for (let round = 0; round < 2; round++) {
    const { pem, key } = await selfSigned(`*.${host}`, cluster.now);
    store(pem);
    let sent = 0;
    for (let page; page?.isComplete !== true; reader.position = page.position) {
      page = JSON.parse(JSON.stringify(cluster.machine.command(cluster.now, (state) => feedPage(state, reader.position))));
      sent += page.entries.filter(({ value }) => value?.key !== undefined).length;
      reader.copy.add(page);
    }
    const { certificates } = reader.copy.table();
    t.deepEqual([sent, certificates.size], [1, hosts.length]);
    t.like([...new Set(certificates.values())], [{ key }]);
    t.is(new Set(certificates.values()).size, 1);
  }
});

test("an expired certificate is better than none, but replaces no working one", async (t) => {
  const { cluster, reader, publish, store, problem } = start();
  const [expired, good, next] = await Promise.all([-100, -1, -1].map((days) => selfSigned(host, cluster.now + days * DAY_MS)));
  const served = () => reader.read().certificates[host].key;
  store(expired.pem);
  publish({ secret: "tls" });
  t.is(served(), expired.key);
  store(good.pem);
  for (const change of [() => store(expired.pem), () => store(expired.pem), () => cluster.takeOver()]) {
    change();
    t.is(served(), good.key);
  }
  t.like(problem(), { code: "certificate_not_valid" });
  store(next.pem);
  t.is(served(), next.key);

  cluster.command((state) => putSecret(state, "", "other", Buffer.from(expired.pem)));
  publish({ secret: "other" });
  t.is(served(), next.key);
  publish(undefined);
  cluster.run(0);
  t.false(cluster.store.keys().some((key) => key.startsWith("standby/")));
});

for (const source of ["secret", "ACME"]) {
  test(`a certificate from ${source} that is not valid yet takes over when it is, also after a takeover`, async (t) => {
    const { cluster, reader, publish, store } = start();
    const [good, early] = await Promise.all([-1, 3].map((days) => selfSigned(host, cluster.now + days * DAY_MS)));
    const issue = (pem) => cluster.command((state) => completeOrder(state, host, settings.directory, pem));
    const replace = source === "ACME" ? issue : store;
    replace(good.pem);
    publish(source === "ACME" ? "auto" : { secret: "tls" });
    replace(early.pem);
    cluster.takeOver();
    for (const [days, { key }] of [
      [2, good],
      [2, early],
    ]) {
      cluster.skip(days * DAY_MS);
      cluster.run(0);
      t.is(reader.read().certificates[host].key, key);
    }
  });
}

test("a secret's certificate stays until ACME has issued one, and an expired one from ACME is a failure", async (t) => {
  const { cluster, reader, publish, store } = start();
  const [own, issued, expired] = await Promise.all([-1, -1, -100].map((days) => selfSigned(host, cluster.now + days * DAY_MS)));
  const issue = ({ pem }) => cluster.command((state) => completeOrder(state, host, settings.directory, pem));
  store(own.pem);
  publish({ secret: "tls" });
  publish("auto");
  t.is(reader.read().certificates[host].key, own.key);
  issue(issued);
  t.throws(() => issue(expired), { message: /expired/ });
  t.is(reader.read().certificates[host].key, issued.key);
});
