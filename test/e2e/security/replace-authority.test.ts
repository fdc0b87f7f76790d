/** The replacement of the CA with users' own frameworks, on real masters (1.10). */
import { mkdirSync, renameSync, rmdirSync } from "node:fs";
import test from "ava";
import { identityCredentials } from "../../../src/security/channel-credentials.ts";
import { loadIdentity } from "../../../src/security/identity-file.ts";
import { heldAuthority } from "../../../src/security/replacement/known-authorities.ts";
import { connectScheduler, OperatorClient } from "../../../src/sdk/index.ts";
import { changeAuthority } from "../../../src/sdk/operator/identities.ts";
import { Channels } from "../../../src/sdk/transport/channels.ts";
import { startTestCluster, type TestCluster } from "../../../src/testing/index.ts";
import { eventually } from "../../support/time/eventually.ts";
import { SCHEDULER_TIMEOUTS, WAIT_TIMEOUT_MS } from "../../support/time/timeouts.ts";

let cluster: TestCluster;

test.before(async () => {
  cluster = await startTestCluster({ masters: 1, agents: 1, secured: true, timeoutMs: WAIT_TIMEOUT_MS });
});

test.after.always(() => cluster?.stop());

const heldIn = (path) => heldAuthority(loadIdentity(path));
const caOf = async (name) => (await cluster.operator.identities()).credentials.find(({ principal }) => principal === name).ca;

function credentialsOf(path) {
  const { key, chain: cert, authorities: ca } = loadIdentity(path);
  const material = { key, cert, ca };
  return identityCredentials({ material: () => material, server: "master" });
}

/** As a client of release 0.7.0 sends it: without a wait. */
async function forgetNow() {
  using channels = new Channels(credentialsOf(cluster.connection.identity));
  await changeAuthority(channels, cluster.masters[0], "forget", WAIT_TIMEOUT_MS);
}

test.serial("1.10: frameworks over gRPC and HTTPS stay subscribed through two replacements, and then trust only the last CA", async (t) => {
  const sessions = [];
  for (const [name, masters] of Object.entries({ grpc: cluster.masters, https: cluster.httpMasters })) {
    const identity = await cluster.createIdentity(name);
    const session = await connectScheduler({ masters, identity, framework: { name }, ...SCHEDULER_TIMEOUTS });
    t.teardown(() => session.close());
    sessions.push({ identity, session });
  }
  const issuers = new Set([heldIn(cluster.connection.identity).issuer]);
  for (const round of [1, 2]) {
    await cluster.operator.changeAuthority("replace");
    const { issuer } = heldIn(cluster.connection.identity);
    t.is(issuers.add(issuer).size, round + 1, "the caller has a new certificate immediately");
    await cluster.operator.changeAuthority("forget");
    for (const { identity, session } of sessions) {
      t.is(heldIn(identity).issuer, issuer);
      await eventually("the old CA has left the identity file", () => !heldIn(identity).trustsOthers);
      await session.revive();
    }
  }
  await eventually("the agent is confirmed", async () => (await cluster.operator.status()).agentsConfirmed === 1);
});

test.serial("1.10: a client that cannot save its new certificate keeps the old CA trusted until it can", async (t) => {
  const identity = await cluster.createIdentity("full-disk", { kind: "viewer" });
  using viewer = new OperatorClient({ masters: cluster.masters, identity, timeoutMs: WAIT_TIMEOUT_MS });
  await viewer.status();
  // A directory at the path makes saving fail.
  renameSync(identity, `${identity}.kept`);
  mkdirSync(identity);
  await cluster.operator.changeAuthority("replace");
  await eventually("all others have renewed", async () => (await cluster.operator.identities()).renewals.pending === 1);
  await t.throwsAsync(forgetNow, { code: "conflict", message: /locked out: viewer full-disk at 127\.0\.0\.1$/ });
  t.is(await caOf("full-disk"), "old");
  rmdirSync(identity);
  await cluster.operator.changeAuthority("forget");
  t.is(await caOf("full-disk"), "current");
  t.is((await viewer.status()).masters, 1);
});

test.serial("1.10: force locks out a client that cannot renew, which then learns the cause and the repair", async (t) => {
  const credentials = credentialsOf(await cluster.createIdentity("fixed", { kind: "viewer" }));
  using viewer = new OperatorClient({ masters: cluster.masters, credentials, timeoutMs: WAIT_TIMEOUT_MS });
  await viewer.status();
  await cluster.operator.changeAuthority("replace");
  await t.throwsAsync(forgetNow, { code: "conflict", message: /viewer fixed at 127\.0\.0\.1 \(cannot renew on request\)/ });
  await cluster.operator.changeAuthority("forget", { force: true });
  t.is(await caOf("fixed"), "forgotten");

  await eventually("the master's certificate is rejected", () => viewer.outage(0)?.message.includes("CA was replaced"));
  const { message, remedy } = await t.throwsAsync(viewer.status({ timeoutMs: 100 }));
  t.regex(message, /^the cluster's CA was replaced/);
  t.regex(remedy, /mesarch login with a new token/);
  t.notRegex(remedy, /etcd|restore/);
});
