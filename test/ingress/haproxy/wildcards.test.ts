/** A wildcard's owner gets neither the handshakes nor the requests for another owner's name. */
import { execFileSync } from "node:child_process";
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import http2 from "node:http2";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import tls from "node:tls";
import test from "ava";
import { LOOPBACK, openRig, service } from "./rig.ts";

/** HAProxy prefers a wildcard's ECDSA certificate to a name's own RSA one. */
function rsaCertificate({ options }, name) {
  const keyFile = join(options.directory, "rsa.key");
  const args = ["req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=test", "-keyout", keyFile, "-addext", `subjectAltName=DNS:${name}`];
  return { chain: String(execFileSync("openssl", args, { stdio: "pipe" })), key: readFileSync(keyFile, "utf8") };
}

async function namesServedFor({ options }, servername) {
  const socket = tls.connect({ host: LOOPBACK, port: options.httpsPort, servername, rejectUnauthorized: false });
  return await once(socket, "secureConnect")
    .then(
      () => new X509Certificate(socket.getPeerCertificate().raw).subjectAltName,
      () => "none",
    )
    .finally(() => socket.destroy());
}

function wildcard(except, backend) {
  const [pool] = service(["https://*.shop.test"], backend).pools;
  return { owner: "ads", pools: [{ ...pool, httpRoutes: [{ ...pool.httpRoutes[0], except }] }] };
}

test("a wildcard's certificate is not used for the names of other owners, from the moment that they are granted", async (t) => {
  const rig = await openRig(t);
  const certificates = { "*.shop.test": rig.certificate("*.shop.test"), "pay.shop.test": rsaCertificate(rig, "pay.shop.test") };
  const backend = await rig.instance("ads");
  const pay = { owner: "pay", ...service(["https://pay.shop.test"]) };
  const served = () => Promise.all(["www", "pay", "idle"].map((name) => namesServedFor(rig, `${name}.shop.test`)));
  await rig.apply({ ads: wildcard(undefined, backend), pay }, certificates);
  const worker = await rig.worker();
  t.deepEqual(await served(), ["DNS:*.shop.test", "DNS:pay.shop.test", "DNS:*.shop.test"]);
  await rig.apply({ ads: wildcard(["idle.shop.test"], backend), pay }, certificates);
  t.deepEqual(await served(), ["DNS:*.shop.test", "DNS:pay.shop.test", "none"]);
  await rig.apply({ ads: wildcard(undefined, backend), pay }, { ...certificates, "pay.shop.test": certificates["*.shop.test"] });
  t.deepEqual(await served(), Array(3).fill("DNS:*.shop.test"));
  t.is(await rig.worker(), worker);
});

test("each request on an HTTP/2 connection is routed by its own host, whatever name the handshake had", async (t) => {
  const rig = await openRig(t);
  const certificate = rig.certificate("*.shop.test");
  const pay = { owner: "pay", ...service(["pay.shop.test"], await rig.instance("pay")) };
  await rig.apply({ ads: wildcard(["pay.shop.test", "idle.shop.test"], await rig.instance("ads")), pay }, { "*.shop.test": certificate });
  const session = http2.connect(`https://${LOOPBACK}:${rig.options.httpsPort}`, { servername: "www.shop.test", ca: certificate.chain });
  t.teardown(() => session.destroy());
  const get = (authority) => text(session.request({ ":path": "/", ":authority": authority }));
  t.is(await get("www.shop.test"), "ads");
  t.is(await get("pay.shop.test"), "pay");
  for (const authority of ["idle.shop.test", "Idle.shop.test.:443"]) t.regex(await get(authority), /^no service has a route/);
});
