/** Tests with real packets that the agent's connections for a tenant have that tenant's identity. */
import test from "ava";
import { TENANT_IDS } from "../../../src/agent/containers/host/tenant-account.ts";
import { missingProgram } from "../../support/hosts/host-programs.ts";
import { IsolatedHost } from "./isolated-host.ts";
import { isolationSite, policyOf } from "./isolation-site.ts";

const Vxlan = { missing: IsolatedHost.missing ?? missingProgram("bridge") };
/** The first one starts the helper process, because resolving a tag has a short timeout. */
const PLACES = ["tcpCheck", "tag", "redirect", "mappedAddress", "tokenRealm", "redirectOfDefaultRegistry", "httpCheck", "pull"];
const REFUSED = /refuses connections|ECONNREFUSED/;

test.skipIf(Vxlan.missing)("25.1 25.7 every connection and every user of a tenant has that tenant's identity", async (t) => {
  const [a, b] = await isolationSite(t);
  const [near, far] = await Promise.all([a.startContainer(policyOf("alice"), { name: "bridge" }), b.startContainer(policyOf("alice"))]);
  await Promise.all([a.agent, near.process, far.process].map((each) => each.serveRegistry()));
  const [alice, shop, blog, bob] = [["alice"], ["alice", "/shop"], ["alice", "/blog"], ["bob", "/shop"]].map(([owner, ...groups]) => ({
    owner,
    groups,
  }));

  for (const { address, process } of [near, far]) {
    for (const place of PLACES) for (const tenant of [bob, blog]) t.regex(await a.agent.connectFrom(place, tenant, address), REFUSED, place);
    t.regex(await a.agent.connectFrom("peer", alice, address), /address of a container/);
    t.is(await process.takeAccepted(), 0);
    for (const place of PLACES) for (const tenant of [alice, shop, undefined]) t.is(await a.agent.connectFrom(place, tenant, address), "ok", place);
    t.is(await a.agent.connectFrom("defaultRegistry", bob, address), "ok", "the operator chose this address");
  }
  t.regex(await a.agent.connectFrom("tag", bob, far.address), /allowFrom/);

  // An owner with more projects than helpers waits for its turn, and a uid that is used again has only its new identity.
  const projects = Array.from({ length: 10 }, (_, at) => ({ owner: "alice", groups: [`/${at}`] }));
  for (const outcome of await Promise.all(projects.map((each) => a.agent.connectFrom("tcpCheck", each, far.address)))) t.regex(outcome, REFUSED);
  t.is(await a.agent.connectFrom("tcpCheck", shop, far.address), "ok");

  // A name is judged by its address, and the host's own firewall sees a tenant on loopback too.
  await a.agent.sh(`echo '${far.address} registry.test' > /run/hosts; mount --bind /run/hosts /etc/hosts`);
  t.regex(await a.agent.connectFrom("redirect", bob, "registry.test"), REFUSED);
  t.regex(await a.agent.connectFrom("peer", bob, "registry.test"), /address of a container/);
  t.is(await a.agent.connectFrom("redirect", shop, "registry.test"), "ok");
  t.is(await a.agent.connectFrom("tag", bob, "127.0.0.1"), "ok");
  const rule = `type filter hook output priority 0; meta skuid >= ${TENANT_IDS.first} tcp dport 5000 reject with tcp reset;`;
  await a.agent.sh(`nft 'table ip own { chain out { ${rule} }; }'`);
  t.regex(await a.agent.connectFrom("tag", bob, "127.0.0.1"), REFUSED);
  t.is(await a.agent.connectFrom("tcpCheck", bob, "127.0.0.1"), "ok", "it is the task's own port");

  // A second user keeps its identity when the agent restarts.
  const second = await a.startProcess(2002);
  t.not(await second.ask(far.address), "ECONNREFUSED");
  await a.agent.addPlainTask("plain", "bob", 2001);
  await a.agent.addFurtherUser("plain", 2002);
  t.is(await second.ask(far.address), "ECONNREFUSED");
  await a.restartAgent();
  await a.agent.apply(true);
  t.deepEqual([await second.ask(far.address), await second.ask(near.address)], ["ECONNREFUSED", "ECONNREFUSED"]);
});
