import "reflect-metadata";
import { KeyObject } from "node:crypto";
import { BasicConstraintsExtension, SubjectAlternativeNameExtension, X509CertificateGenerator } from "@peculiar/x509";
import test from "ava";
import { rollback } from "../../../../../src/frameworks/services/machine/commands/commands.ts";
import { putSecret } from "../../../../../src/frameworks/services/machine/secrets/secrets.ts";
import { SimulatedCluster } from "../../driver.ts";

const host = "shop.example";
const ALGORITHM = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" };

async function issue(name: string, issuer?) {
  const keys = await crypto.subtle.generateKey(ALGORITHM, true, ["sign", "verify"]);
  const extension = name === host ? new SubjectAlternativeNameExtension([{ type: "dns", value: host }]) : new BasicConstraintsExtension(true);
  const certificate = await X509CertificateGenerator.create({
    subject: `CN=${name}`,
    issuer: `CN=${issuer?.name ?? name}`,
    publicKey: keys.publicKey,
    signingKey: (issuer?.keys ?? keys).privateKey,
    signingAlgorithm: ALGORITHM,
    extensions: [extension],
  });
  return { name, keys, pem: `${certificate.toString("pem").trim()}\n` };
}

const root = await issue("root");
const [intermediate, namesake] = [await issue("intermediate", root), await issue("intermediate", root)];
const [first, second] = [await issue(host, intermediate), await issue(host, intermediate)];
const [direct, ofNamesake] = [await issue(host, root), await issue(host, namesake)];

function start(...chain) {
  const cluster = new SimulatedCluster(0);
  const store = (certificates, options = {}) => {
    const key = KeyObject.from(certificates[0].keys.privateKey).export({ type: "pkcs8", format: "pem" });
    const value = Buffer.from(certificates.map(({ pem }) => pem).join("") + key);
    return cluster.command((state) => putSecret(state, "", "tls", value, options));
  };
  const publish = (tls) => cluster.apply({ instances: 0, routes: [{ host, tls }] }, { force: true });
  store(chain);
  return { cluster, store, publish };
}

test("a renewal without its intermediate needs an option", (t) => {
  const { store, publish } = start(first, intermediate);
  publish({ secret: "tls" });
  t.throws(() => store([second]), { message: /has an intermediate certificate, and the new value has none/ });
  t.true(store([second], { allowsBareCertificate: true }));
  t.true(store([first]));
});

test("a leaf must be followed by its issuer, and any such chain is accepted", (t) => {
  const { store, publish } = start(first, intermediate, root);
  publish({ secret: "tls" });
  for (const next of [root, namesake, second]) {
    t.throws(() => store([second, next, intermediate], { allowsBareCertificate: true }), { message: /was not issued by the second/ });
  }
  t.true(store([ofNamesake, namesake]));
  t.true(store([direct, root]));
  t.true(store([direct]), "the root was no intermediate");
});

test("a new route refuses a chain without the leaf's issuer, but a stored version still returns", (t) => {
  const { cluster, store, publish } = start(first, intermediate);
  const { version } = publish({ secret: "tls" });
  publish(undefined);
  store([first, root, intermediate]);
  t.throws(() => publish({ secret: "tls" }), { message: /was not issued by the second/ });
  cluster.command((state) => rollback(state, "/web", version, { force: true }));
  t.deepEqual(cluster.service().app.routes[0].tls, { secret: "tls" });
});
