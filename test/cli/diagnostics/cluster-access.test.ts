import { once } from "node:events";
import { createServer } from "node:net";
import test from "ava";
import { readCluster } from "../../../src/cli/diagnostics/cluster-access.ts";
import { MesarchError } from "../../../src/util/base/errors.ts";

async function findings(code, { identity, hasDefaultMasters = false, agent }) {
  const operator = { call: () => Promise.reject(new MesarchError(code, "no")) };
  const client = { operator, hasDefaultMasters, config: { identity }, io: { env: {} } };
  const reading = await readCluster(client, { agent, configured: { master: false, agent: agent !== undefined } });
  return reading.findings.map(({ status, check }) => `${status} ${check}`);
}

test("doctor skips a cluster that the user cannot ask, and fails for an outage or a rejected login", async (t) => {
  t.deepEqual(await findings("unauthenticated", {}), ["skipped cluster"]);
  t.deepEqual(await findings("refused", { identity: "a.pem" }), ["skipped cluster"]);
  t.deepEqual(await findings("unauthenticated", { identity: "a.pem" }), ["failure cluster"]);
  t.deepEqual(await findings("no_leader", { hasDefaultMasters: true }), ["failure cluster"]);
});

test("on an agent's host without a login, doctor tests only whether a master can be reached", async (t) => {
  const server = createServer((socket) => socket.destroy()).listen(0, "127.0.0.1");
  await once(server, "listening");
  const host = { hasDefaultMasters: true, agent: { workDir: "/nonexistent", masters: [`127.0.0.1:${server.address().port}`] } };
  const whileUp = await findings("no_leader", host);
  await once(server.close(), "close");
  t.deepEqual(whileUp, ["skipped cluster", "ok masters"]);
  t.deepEqual(await findings("no_leader", host), ["skipped cluster", "failure masters"]);
});
