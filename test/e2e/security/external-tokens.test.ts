/** External JWTs on real masters and agents. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { exportJWK, generateKeyPair, type JWTPayload, SignJWT } from "jose";
import { freePorts } from "../../../src/cli/dev/free-ports.ts";
import { eventually } from "../../support/time/eventually.ts";
import { ownCluster } from "../own-cluster.ts";

const ISSUER = "https://sso.example/realms/main";

test("masters and agents warn without an issuer, and enforce the example of docs/reference/configuration.md", async (t) => {
  const directory = mkdtempSync(join(tmpdir(), "external-tokens-"));
  t.teardown(() => rmSync(directory, { recursive: true }));
  const { privateKey, publicKey } = await generateKeyPair("ES256");
  const [keys, config] = [join(directory, "keys.json"), join(directory, "mesarch.yaml")];
  writeFileSync(keys, JSON.stringify({ keys: [await exportJWK(publicKey)] }));
  writeFileSync(config, `jwt-keys: ${keys}`);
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
  const untilStatus = (what: string, holds: (out: string) => boolean): Promise<unknown> =>
    eventually(what, async () => {
      const { code, out } = await cluster.command("status");
      return code === 0 && holds(out);
    });

  t.deepEqual(await statusCodes({ iss: "another", mesarch: { kind: "viewer" } }), [200, 200]);
  await Promise.all([master, agent].map((daemon) => daemon.logged(/^JWTs of any issuer are accepted/)));
  await untilStatus("the leader's warning", (out) => out.includes("warning: JWTs of any issuer are accepted"));

  const page = readFileSync(join(import.meta.dirname, "../../../docs/reference/configuration.md"), "utf8");
  writeFileSync(config, `jwt-keys: ${keys}\n${/^jwt-issuer:[^`]+/m.exec(page)![0]}`);
  await master.end("SIGTERM");
  master.start();
  await untilStatus("the agent's warning", (out) => out.includes("warning: agents that accept JWTs of any issuer: 1, such as agent-1"));
  await agent.end("SIGTERM");
  agent.start();
  await untilStatus("no warning", (out) => !out.includes("JWTs"));
  await cluster.whole();

  t.deepEqual(await statusCodes({ groups: ["/staff/berlin"] }), [200, 200]);
  t.deepEqual(await statusCodes({ groups: ["/ads"] }), [403, 403]);
  t.deepEqual(await statusCodes({ groups: ["/staff/berlin"], iss: "another" }), [401, 401]);
  t.deepEqual(await statusCodes({ mesarch: { kind: "admin" } }), [401, 401]);
});
