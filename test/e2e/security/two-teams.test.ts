/** Follows the teams shop and ads through docs/cluster/teams.md, on three secured hosts. Each test continues from the previous one. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { stringify } from "yaml";
import { ThreeHosts, WEB_SERVER } from "../../support/clusters/three-hosts/cluster.ts";
import type * as Issuers from "../../support/clusters/three-hosts/issuers.ts";
import { missingProgram } from "../../support/hosts/host-programs.ts";
import { Isolation, type Outcome } from "../../support/hosts/isolated-hosts.ts";
import type { Remote } from "../../support/hosts/remote-module.ts";
import { linkIn } from "../../support/login-browser.ts";
import { COMMANDS, documentedSettings, GITHUB_JOB, GITLAB_JOB } from "../../support/teams-page.ts";
import { TestAuthority } from "../../support/test-authority.ts";
import { eventually } from "../../support/time/eventually.ts";

const Hosts = { missing: Isolation.missing ?? missingProgram("curl", "jq") };
/** Long timeouts keep a busy machine from causing elections. */
const CONFIGS = {
  master: "warm-up: false\npeer-heartbeat: 400ms\npeer-silence: 3s\nlease-ttl: 12s\n",
  etcd: "heartbeat-interval: 400\nelection-timeout: 2000\n",
};
const ISSUER_HOST = "sso.example";
/** Ann and Dan will leave, and the login of Gus will expire. */
const ACCOUNTS = {
  ...{ ann: ["shop-developers"], bob: ["shop-developers"], carl: ["shop-support"] },
  ...{ dan: ["ads-developers"], gus: ["ads-developers"], pat: ["platform"] },
};
const SMALL = { cpus: 0.01, mem: 16, portDefinitions: [], minReadySeconds: 0, rebalance: false };
const RELEASES = [1, 2, 3, 4];

let cluster: ThreeHosts;
let issuers: Remote<typeof Issuers>;
let started: Awaited<ReturnType<typeof Issuers.start>>;
/** The responses of the two teams' sites, which must keep their first instances. */
let sites: string[];
/** The people whose logins have succeeded. */
const logins: string[] = [];

const step = (title: string, body: (t: ExecutionContext) => Promise<void>) => test.serial.skipIf(Hosts.missing)(title, body);
const email = (name: string): string => `${name}@example.com`;
const inHome = (name: string, script: string): string => `mkdir -p ${name}; export HOME=/root/${name} MESARCH_TIMEOUT=2m\n${script}`;
const attempt = (name: string, script: string): Promise<Outcome> => cluster.outside.run(inHome(name, script));
const as = (name: string, script: string): Promise<string> => cluster.outside.sh(inHome(name, script));
const get = (path: string) => eventually(path, () => cluster.admin.callServices("GET", path));
const historyOf = async (name: string) => JSON.parse(await as(name, `${COMMANDS.history} --limit 500 -o json`)).entries.toReversed();

function writeSettings(login: object = {}): void {
  const settings = documentedSettings(started.urls);
  for (const host of cluster.hosts) host.write("/etc/mesarch/sso.yaml", stringify({ ...settings, login: { ...settings.login, ...login } }));
}

function writeProject(team: string, release: number | string): void {
  const site = { ...SMALL, id: "site", args: ["/run/bin/node", "-e", WEB_SERVER], mem: 128, portDefinitions: [{ port: 0 }] };
  const worker = { ...SMALL, id: "worker", cmd: "exec sleep 3600", env: { RELEASE: String(release) } };
  cluster.outside.write(`/root/${team}.yaml`, stringify({ id: team, apps: [site, worker] }));
}

async function logIn(name: string): Promise<string> {
  const log = `${name}.log`;
  cluster.outside.write(`/root/${log}`, "");
  const output = (): string => readFileSync(join(cluster.outside.disk, "root", log), "utf8");
  const exited = attempt(name, `${COMMANDS.logIn} 2> ${log}`);
  await issuers.confirm(await eventually(`the link of ${name}`, () => linkIn(output()) ?? Promise.reject(new Error(output()))), name);
  if ((await exited).code !== 0) throw new Error(output());
  logins.push(email(name));
  return output();
}

const runningTasks = async (id: string) => (await get(`/v2/apps/${id}/tasks`)).tasks.filter(({ state }) => state === "TASK_RUNNING");

/** A site responds with the id of its task. */
function siteResponses(): Promise<string[]> {
  const respond = async (team: string): Promise<string> => {
    const [{ ports }] = await runningTasks(`${team}/site`);
    return Promise.any(
      cluster.addresses.map((address) =>
        cluster.client.request(`${address}:${ports[0]}`).then((id) => (id.includes(team) ? id : Promise.reject(new Error(id)))),
      ),
    );
  };
  return Promise.all(["shop", "ads"].map((team) => eventually(`the site of ${team}`, () => respond(team))));
}

/** Kills the service's instance, and waits until another one runs. */
async function survivesCrash(id: string): Promise<void> {
  const before = await eventually(`an instance of ${id}`, async () => (await runningTasks(id))[0]);
  await cluster.hosts[0]!.sh(`mesarch task kill ${before.id} --timeout 2m`);
  await eventually(`a new instance of ${id}`, async () => (await runningTasks(id)).some((task) => task.id !== before.id));
}

async function runJob(variables: Record<string, string>, script: string): Promise<string> {
  const exports = Object.entries(variables).map(([name, value]) => `export ${name}='${value}'\n`);
  return as("ci", exports.join("") + script);
}

test.before(async () => {
  if (Hosts.missing) return;
  cluster = await ThreeHosts.start(CONFIGS);
  const { hosts, outside } = cluster;
  await using authority = await TestAuthority.create();
  issuers = outside.load(import.meta.resolve("../../support/clusters/three-hosts/issuers.ts"));
  started = await issuers.start(outside.address, ISSUER_HOST, await authority.issue(ISSUER_HOST), authority.pem, ACCOUNTS);
  const names = [`${outside.address} ${ISSUER_HOST}`, ...hosts.map(({ address, name }) => `${address} ${name}.example`)];
  for (const host of [...hosts, outside]) {
    host.write("/etc/ssl/certs/ca-certificates.crt", authority.pem);
    await host.sh(`echo '${names.join("\n")}' >> /etc/hosts`);
  }
  await outside.provide("curl", "jq");
  writeSettings();
  for (const host of hosts) await host.sh(`export MESARCH_TIMEOUT=2m\n${COMMANDS.turnOn}`);
  await cluster.untilComplete();
  outside.write("/root/mesarch-ca.pem", await hosts[0]!.sh(`${COMMANDS.publishCa}; cat mesarch-ca.pem`));
});

test.after.always(() => cluster?.[Symbol.asyncDispose]());

step("1.14 people log in through the issuer, and deploy for their teams", async (t) => {
  const outputs = await Promise.all(["ann", "carl", "dan", "pat"].map(logIn));
  t.deepEqual(
    outputs.map((output) => /logged in as (.*);/.exec(output)![1]),
    ["framework shop, held by ann", "reader shop, held by carl", "framework ads, held by dan", "admin platform, held by pat"].map(email),
  );
  for (const team of ["shop", "ads"]) writeProject(team, 0);
  await Promise.all([as("ann", "mesarch service apply shop.yaml"), as("dan", "mesarch service apply ads.yaml")]);
  await as("ann", "echo swordfish | mesarch secret set shop/password; mesarch cron add report -- true");
  sites = await siteResponses();

  t.regex(await as("carl", "mesarch ui"), /^https:\/\/\S+#\S+/);
  const listed = await as("carl", "mesarch service list");
  t.regex(listed, /shop\/site/);
  t.notRegex(listed, /ads/);
  t.like(await attempt("carl", "mesarch service restart shop/site"), { code: 4 });
  t.not((await attempt("dan", "mesarch service restart shop/site")).code, 0);
  t.is(await as("pat", "mesarch run -- echo hello"), "hello");
});

step("1.14 a person with a short login deploys a service", async (t) => {
  writeSettings({ lifetime: "1min" });
  cluster.outside.write("/root/late.yaml", stringify({ ...SMALL, id: "ads/late", cmd: "exec sleep 3600" }));
  await cluster.signal(cluster.hosts[0]!, "master", "HUP");
  // On a busy machine, the login may end before the command does.
  await eventually("a release with a short login", async () => {
    const until = Date.parse(/valid until (\S+)/.exec(await logIn("gus"))![1]!);
    return until <= Date.now() + 60_000 && (await attempt("gus", "mesarch service apply late.yaml")).code === 0;
  });
  writeSettings();
  for (const host of cluster.hosts) await cluster.signal(host, "master", "HUP");
  t.is((await runningTasks("ads/late")).length, 1);
});

step("both teams keep releasing, and a person logs in, while the leader and the services framework are killed", async (t) => {
  const release = async (name: string, team: string): Promise<void> => {
    for (const number of RELEASES) {
      writeProject(team, number);
      await eventually(`release ${number} of ${team}`, () => as(name, `mesarch service apply ${team}.yaml --note release-${number}`));
    }
  };
  const untilStored = (number: number) =>
    eventually(`release ${number}`, async () => Number((await get("/v2/apps/shop/worker")).app.env.RELEASE) >= number);
  const kill = async (daemon: string, find: () => Promise<string | undefined>): Promise<void> => {
    const address = await eventually(`the host of ${daemon}`, find);
    await cluster.signal(
      cluster.hosts.find((host) => host.address === address)!,
      daemon,
      "KILL",
    );
  };
  const injectFaults = async (): Promise<void> => {
    await untilStored(1);
    await kill("master", () => cluster.admin.leader());
    await Promise.all([logIn("bob"), untilStored(3).then(() => kill("services", () => cluster.admin.active("services")))]);
  };
  const terms = await cluster.admin.sumOfTerms();
  await Promise.all([release("ann", "shop"), release("dan", "ads"), injectFaults()]);
  await cluster.untilComplete();
  await eventually("a takeover", async () => (await cluster.admin.sumOfTerms()) > terms);
  t.deepEqual(await siteResponses(), sites);
});

step("1.14 a leaver loses access, and the team's services and jobs still start", async (t) => {
  await issuers.disable("ann");
  t.regex(await as("pat", `${COMMANDS.revoke} 2>&1`), /shop\/worker/);
  await eventually("the refusal of Ann", async () => /revoked/.test((await attempt("ann", "mesarch service list")).err));
  await survivesCrash("shop/worker");
  await as("bob", "mesarch cron run report --wait");
});

step("1.14 while the issuer is down, logins continue, and a service outlives the login that applied it", async (t) => {
  await issuers.stopLogins();
  t.regex((await attempt("new", COMMANDS.logIn)).err, /cannot be used[^]*Existing logins keep working/);
  writeProject("shop", 5);
  await as("bob", "mesarch service apply shop.yaml --note release-5");
  await eventually("the end of Gus's login", async () => /your login ended at/.test((await attempt("gus", "mesarch service list")).err));
  await survivesCrash("ads/late");
});

step("1.14 the jobs of GitHub Actions and GitLab deploy, also for a team without members, and their services outlive the tokens", async (t) => {
  await as("pat", `mesarch identity revoke --holder ${email("dan")}`);
  for (const team of ["shop", "ads"]) writeProject(team, "from-ci");
  const github = runJob({ ...GITHUB_JOB.env, ...started.githubVariables }, GITHUB_JOB.steps.at(-1).run);
  const gitlab = runJob(
    { ...GITLAB_JOB.variables, ID_TOKEN: await issuers.gitlabJwt(GITLAB_JOB.id_tokens.ID_TOKEN.aud) },
    GITLAB_JOB.script.join("\n"),
  );
  await Promise.all([github, gitlab]);
  for (const team of ["shop", "ads"]) t.is((await get(`/v2/apps/${team}/worker`)).app.env.RELEASE, "from-ci");
  await as("pat", "mesarch identity revoke --holder gitlab:dan");
  await survivesCrash("ads/worker");
  t.deepEqual(await siteResponses(), sites);
});

step("every stored change is in the history once, with its author, and no team sees another's", async (t) => {
  const [all, ofShop] = await Promise.all([historyOf("pat"), historyOf("carl")]);
  const released = (name: string) => [[email(name), undefined], ...RELEASES.map((number) => [email(name), `release-${number}`])];
  const expected = {
    shop: [...released("ann"), [email("bob"), "release-5"], ["github:ann", undefined]],
    ads: [...released("dan"), ["gitlab:dan", undefined]],
  };
  for (const [team, authors] of Object.entries(expected)) {
    const entries = all.filter(({ subject, action }) => subject === `/${team}/worker` && action.startsWith("service."));
    t.deepEqual(
      entries.map(({ holder, note }) => [holder, note]),
      authors,
    );
    t.deepEqual(
      entries.map(({ version }) => version),
      (await get(`/v2/apps/${team}/worker/versions`)).versions.toSorted(),
    );
    t.deepEqual(new Set(entries.map(({ team: each, address }) => `${each} ${address}`)), new Set([`${team} ${cluster.outside.address}`]));
  }
  const holdersOf = (action: string): string[] => all.filter((entry) => entry.action === action).map(({ holder }) => holder);
  t.deepEqual(
    holdersOf("credential.login")
      .filter((holder) => holder.includes("@") && holder !== email("pat"))
      .toSorted(),
    logins.filter((each) => each !== email("pat")).toSorted(),
  );
  t.deepEqual([holdersOf("secret.set"), holdersOf("job.create")], [[email("ann")], [email("ann")]]);
  for (const holder of ["github:ann", "gitlab:dan"])
    t.is(all.filter((entry) => entry.holder === holder && entry.action.startsWith("credential.")).length, 1);

  t.deepEqual(
    ofShop,
    all.filter(({ owner, team }) => owner === "shop" || team === "shop"),
  );
  t.notRegex(JSON.stringify(ofShop), /\b(ads|dan|gus|gitlab)\b/);
  t.notRegex(JSON.stringify(all), /swordfish/);
});
