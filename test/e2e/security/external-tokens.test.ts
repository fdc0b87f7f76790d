/** External JWTs on real masters and agents. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { exportJWK, generateKeyPair, type JWTPayload, SignJWT } from "jose";
import { freePorts } from "../../../src/cli/dev/free-ports.ts";
import { ownCluster } from "../own-cluster.ts";

const ISSUER = "https://sso.example/realms/main";
const DENY_OTHERS = { principals: { type: "ANY" }, flags: { type: "NONE" } };

test("1.12 masters and agents of a new cluster prefix the names in JWTs, and enforce the example of docs/cluster/external-tokens.md", async (t) => {
  const directory = mkdtempSync(join(tmpdir(), "external-tokens-"));
  t.teardown(() => rmSync(directory, { recursive: true }));
  const { privateKey, publicKey } = await generateKeyPair("ES256");
  const [keys, config] = [join(directory, "keys.json"), join(directory, "mesarch.yaml")];
  writeFileSync(keys, JSON.stringify({ keys: [await exportJWK(publicKey)] }));
  const acls = JSON.stringify({ view_flags: [{ principals: { values: ["jwt:1"] }, flags: { type: "ANY" } }, DENY_OTHERS] });
  writeFileSync(config, `jwt-keys: ${keys}\njwt-issuer: ${ISSUER}\nacls: ${acls}`);
  const [masterPort, agentPort] = (await freePorts(2)) as [number, number];
  const cluster = await ownCluster(t, {
    masters: 1,
    agents: 1,
    etcd: { members: 1 },
    httpPorts: [masterPort],
    masterFlags: [`--config=${config}`, "--agent-ping-interval=1s"],
    agentFlags: [`--config=${config}`, `--http-port=${agentPort}`],
  });
  const [master, agent] = [cluster.masters[0]!, cluster.agents[0]!];
  const statusCodes = async (claims: JWTPayload): Promise<number[]> => {
    const payload = { iss: ISSUER, aud: "mesarch", sub: "1", preferred_username: "eva", exp: Date.now() / 1000 + 600, ...claims };
    const headers = { authorization: `Bearer ${await new SignJWT(payload).setProtectedHeader({ alg: "ES256" }).sign(privateKey)}` };
    return Promise.all([masterPort, agentPort].map(async (port) => (await fetch(`http://127.0.0.1:${port}/flags`, { headers })).status));
  };

  t.deepEqual(await statusCodes({}), [200, 200]);
  t.deepEqual(await statusCodes({ sub: "jwt:1" }), [403, 403]);
  t.deepEqual(await statusCodes({ iss: "another" }), [401, 401]);

  const page = readFileSync(join(import.meta.dirname, "../../../docs/cluster/external-tokens.md"), "utf8");
  writeFileSync(config, `jwt-keys: ${keys}\nacls: none\n${/^jwt-issuer:[^`]+/m.exec(page)![0]}`);
  for (const daemon of [master, agent]) {
    await daemon.end("SIGTERM");
    daemon.start();
  }
  await cluster.whole();

  t.deepEqual(await statusCodes({ groups: ["/staff/berlin"] }), [200, 200]);
  t.deepEqual(await statusCodes({ groups: ["/ads"] }), [403, 403]);
  t.deepEqual(await statusCodes({ groups: ["/staff/berlin"], iss: "another" }), [401, 401]);
  t.deepEqual(await statusCodes({ mesarch: { kind: "admin" } }), [401, 401]);
});
