/** Tests the messages about a host with a taken name, or with an expired certificate, and that the remedies work. */
import { join } from "node:path";
import test from "ava";
import { readSnapshot } from "../../../src/cli/snapshot/snapshot-file.ts";
import { DEFAULT_PREFIX } from "../../../src/master/etcd/keys.ts";
import { Authority } from "../../../src/security/authority.ts";
import { makeRequest } from "../../../src/security/certificates.ts";
import { identityText, readIdentity } from "../../../src/security/own-identity.ts";
import { type IsolatedHost, isolatedHosts, Isolation } from "../../support/hosts/isolated-hosts.ts";
import { eventually } from "../../support/time/eventually.ts";

const IDENTITY = "/var/lib/mesarch/agent/identity.pem";
const step = test.serial.skipIf(Isolation.missing);

let site: Awaited<ReturnType<typeof isolatedHosts>> | undefined;
let [h1, h2]: IsolatedHost[] = [];

const causes = async (): Promise<string> =>
  JSON.parse((await h1.run("mesarch status -o json")).out)
    .problems.map(({ cause }) => cause)
    .join("\n");
const joinAs = async (name: string): Promise<string> =>
  h2.sh(`mesarch join ${h1.address} --name ${name} --token ${await h1.sh("mesarch token create agent")} 2>&1`);

test.before(async () => {
  if (Isolation.missing) return;
  site = await isolatedHosts(2);
  [h1, h2] = site.hosts;
  h1.write("/etc/mesarch/master.yaml", "warm-up: false\nagent-ping-interval: 2s\nagent-ping-timeout: 10s\n");
  await h1.sh("mesarch setup --network-range none --without services,cron,ingress");
  await h2.sh("cat /proc/sys/kernel/random/uuid >/run/boot_id && mount --bind /run/boot_id /proc/sys/kernel/random/boot_id");
});

test.after.always(() => site?.end());

step("join and the list of problems name two machines with one name, until one is renamed", async (t) => {
  const clash = new RegExp(`${h1.address}, ${h2.address} have the same host name h1`);
  t.regex(await joinAs("h1"), clash);
  t.regex(await causes(), clash);
  t.notRegex((await joinAs("h2")) + (await causes()), /same host name/);
  t.regex(await h1.sh("mesarch agent list"), /\bh2\b/);
});

step("an expired certificate is named on its host and in the list of problems, and join replaces it", async (t) => {
  await h1.sh("mesarch snapshot save /var/lib/mesarch/saved.db");
  const { meta } = await readSnapshot(join(h1.disk, "var/lib/mesarch/saved.db"), DEFAULT_PREFIX);
  const authority = await Authority.open(meta.authorities!, await h1.sh("cat /etc/mesarch/authority.key"));
  const { value: identity } = readIdentity(await h2.sh(`cat ${IDENTITY}`));
  const { request } = await makeRequest(identity.key);
  const chain = await authority.issue(request, identity.grant, [h2.address], Date.now() - 40 * 86_400_000);
  await h2.sh(`mesarch host stop && echo '${identityText({ ...identity, chain })}' >${IDENTITY}`);
  t.regex(await h2.sh("mesarch host start 2>&1"), /certificate of the agent expired.*mesarch join/);
  await eventually("the cause", async () => /agent on h2 is refused, because its certificate has expired/.test(await causes()));
  await joinAs("h2");
  await eventually("the host's return", async () => !/agent on h2/.test(await causes()));
});
