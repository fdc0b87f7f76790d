/** The workflow of docs/apps/deploy-from-ci.md, on a cluster that `mesarch setup` created. The project's owner is an admin. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { AppCluster } from "../../support/clusters/app-cluster/cluster.ts";

const page = readFileSync(join(import.meta.dirname, "../../../docs/apps/deploy-from-ci.md"), "utf8");
const [CREATE, DEPLOY, ROLL_BACK, COMPARE, REVOKE] = Array.from(page.matchAll(/^```sh\n(.*?)\n```/gms), ([, block]) => block!);

const quick = { minReadySeconds: 0 };
const WEB = { image: "plain:1", command: "httpd -f -p 8000", init: true, ports: ["80:8000"], secrets: ["password"], "x-mesarch": quick };

let cluster: AppCluster;
const step = (title: string, body: (t: ExecutionContext) => Promise<void>) => test.serial.skipIf(AppCluster.missing)(title, body);
const asAdmin = (script: string): Promise<string> => cluster.hosts[0].sh(`export MESARCH_TIMEOUT=2m; cd /root/shop; { ${script}\n} 2>&1`);
/** Returns the output, and the exit code in a last line. */
const asCi = (script: string): Promise<string> =>
  asAdmin(
    `export HOME=/nonexistent MESARCH_MASTERS=127.0.0.1:6050 MESARCH_TOKEN=$(cat /root/token); (set -e; ${script}) && echo "exit 0" || echo "exit $?"`,
  );

function writeProject(services: object): void {
  cluster.hosts[0].write("/root/shop/compose.yaml", JSON.stringify({ services, secrets: { password: { file: "./password" } } }));
}

test.before(async () => {
  if (AppCluster.missing) return;
  cluster = await AppCluster.start({ without: ["cron"] });
  await cluster.pushImage("plain:1");
  await cluster.hosts[0].sh("mkdir -p /root/shop; echo one > /root/shop/password");
  writeProject({ web: WEB });
  await asAdmin("mesarch service apply compose.yaml --publish");
  await asAdmin(`${CREATE} > /root/token`);
});

test.after.always(() => cluster?.[Symbol.asyncDispose]());

step("CI deploys a secret, a release step and a new service with an uploaded directory, and the owner stays", async (t) => {
  await asAdmin("echo two > password; mkdir seed; echo done once > seed/text");
  const releaseStep = { cmd: "echo migrated $(cat /run/secrets/password)" };
  const once = { image: "plain:1", command: "cat /seed/text", restart: "on-failure", volumes: ["./seed:/seed"] };
  const twin = { ...once, command: "true" };
  writeProject({ web: { ...WEB, "x-mesarch": { ...quick, releaseStep } }, once, twin });
  const output = await asCi(DEPLOY!);
  t.regex(output, /stdout \| migrated two.*exit 0\s*$/s);
  t.notRegex(output, /may not|may only/);
  const [web, added] = await Promise.all(["web", "once"].map((name) => asAdmin(`mesarch service status shop/${name}`)));
  t.is(/^owner: .*/m.exec(added!)![0], /^owner: .*/m.exec(web!)![0]);
  t.regex(added!, /healthy, 0\/0 ready, 1 ended with status 0/);
  t.regex(await asAdmin("mesarch service logs shop/once"), /done once/);
  t.regex(await asCi("mesarch service events shop/once"), /deployer:ci/);
  t.regex(await asCi(ROLL_BACK!), /healthy.*exit 0\s*$/s);
});

step("CI sees the output of a failed instance, and is refused a new privilege", async (t) => {
  writeProject({ web: WEB, broken: { image: "plain:1", command: "sh -c 'echo no such table; exit 3'" } });
  t.regex(await asCi(DEPLOY!), /stdout \| no such table.*exit [1-9]/s);
  writeProject({ web: { ...WEB, privileged: true } });
  t.regex(await asCi(DEPLOY!), /may not add .*privileged.*an admin can apply this change once.*exit 4/s);
});

step("the token gets nothing else from the masters or the framework", async (t) => {
  const commands = [
    ...["task list", "agent list", "token list", "token create admin mallory", "ui", 'login --identity /root/ci.pem "$MESARCH_TOKEN"'],
    ...["service remove shop --yes", "service exec shop/web -- true", "secret set other /root/token"],
    ...["service forward shop/web 0:8000", "service cp shop/web:/etc/passwd /root/copied"],
  ];
  for (const command of commands) t.regex(await asCi(`mesarch ${command}`), /(may not|gets no certificate).*exit [1-9]/s, command);
});

step("a comparison with the file names each difference, and exits with 8", async (t) => {
  t.regex(await asAdmin(`${COMPARE!} || echo exit $?`), /privileged.*\/shop\/broken is deployed, but not in the file.*exit 8/s);
});

step("a revoked token is rejected, and the project still starts instances", async (t) => {
  const [, id] = /^(\w+) +deployer of \/shop +ci /m.exec(await asAdmin("mesarch token list"))!;
  await asAdmin(REVOKE!.replace("ID", id!));
  t.regex(await asCi("mesarch service list"), /revoked.*exit [1-9]/s);
  t.regex(await asAdmin("mesarch service restart shop/web"), /1\/1 ready/);
});
