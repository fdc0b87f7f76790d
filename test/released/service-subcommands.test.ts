/** The subcommands for data, routes and secrets that release 0.4.0 had below `mesarch service`, against a framework with fixed responses. */
import { once } from "node:events";
import { createServer } from "node:http";
import { join } from "node:path";
import test from "ava";
import { FORMER_NAMES } from "../../src/cli/former-names.ts";
import { FEATURES_HEADER } from "../../src/security/api-connection.ts";
import { FrameworkAddress, Status } from "../../src/wire/gen/mesarch/v1/operator.ts";
import { runCliInProcess } from "../support/cli-in-process.ts";
import { FakeMaster } from "../support/fakes/fake-master.ts";

const VOLUME = { index: 0, persistenceId: "v0", containerPath: "data", size: 100, host: "h1", role: "services" };
const REMOVAL = { id: "/db", version: "T1", volumes: [VOLUME], owner: { principal: "ann" } };
const COPIES = [{ index: 0, host: "h1", hostState: "silent", copies: [{ host: "h2", state: "current" }] }];
const TRANSFER = { id: "t1", kind: "move", stage: "copying", fromHost: "h1", toHost: "h2", startedAt: 0 };
const RESPONSES = {
  "GET services/db": { id: "/db", app: { durability: { copies: 1 } }, desired: 1, waiting: [], instances: [], copies: COPIES, protection: [] },
  "GET copies/db": COPIES,
  "GET volumes/db": [VOLUME],
  "GET removed": [REMOVAL],
  "DELETE removed/db": REMOVAL,
  "POST move/db": TRANSFER,
  "POST recover/db": { ...TRANSFER, kind: "recovery" },
  "POST accept/db": { accepted: [0] },
  "POST find-backups/db": { code: "conflict", message: "/db has no backups" },
  "GET routes": [{ url: "http://a.test", serviceId: "/web" }],
  "GET grants": [{ target: "a.test", principal: "bob" }],
  "GET acme": { directory: "https://ca.test" },
  "POST acme/renew/a.test": { nextOrderAt: 0 },
  "GET secrets": [{ name: "key", changedAt: null, outdatedServices: [] }],
  "GET accept-restore": { ingresses: [], services: [], serviceCount: 0 },
};

/** Each row has the words after `mesarch service`, the exit code, the last change or else the last query, and the output. */
const LINES = [
  ["copies db", 0, "GET copies/db", /^INSTANCE +TYPE +HOST +STATE +AGE +TAKEN +ID +IMAGE\n +0 +live +h1 .*\n +0 +copy +h2 .*\n$/],
  ["backups db", 1, "POST find-backups/db?", /^error: \/db has no backups\n/],
  ["removed", 0, "GET removed", /^ID +REMOVED +KEPT +VOLUMES +SIZE +HOSTS +INSTANCE\n\/db +T1 +until purged +1 +100MiB +h1 +all\n$/],
  ["removed -o json", 0, "GET removed", /"kind": "RemovedServiceList"/],
  ["backup db 0 --detach --wait 1m -o json", 0, "POST backup/db?index=0", /"order": "backup"/],
  ["move db 0 --to h2 -d --wait 1m", 0, "POST move/db?index=0&to=h2", /^the move of \/db, instance 0 has begun; .*\n$/],
  ["recover db 0 --from latest --host-is-off --yes -d --wait 1m", 0, "POST recover/db?index=0&hostIsOff=true", /^the recovery of \/db, instance 0/],
  ["recover db --as other --dry-run", 0, "POST recover/db?index=0&as=%2Fother&dryRun=true", /^\/other would start with the data\n$/],
  ["recover db --host-is-off", 4, "POST recover/db?index=0&hostIsOff=true&dryRun=true", /error: not confirmed/],
  ["recover db --host h1 --project shop", 64, undefined, /^error: give either the id of a service, or --host or --project\n/],
  ["restore-backup db 0 --cancel -o json", 0, "DELETE restore-backup/db?index=0", /"order": "restore-backup"/],
  ["restore-backup db --from 0123abcd -y -d --wait 1m", 1, "POST find-backups/db?index=0&from=0123abcd", /^error: \/db has no backups\n/],
  ["switch-back db T1 --force -o json", 0, "POST switch-back/db?force=true&version=T1", /"order": "switch-back"/],
  ["import db 0 {D} --work-dir {D}", 3, "GET volumes/db", /^error: the volume v0 is on h1, and not in .*released\n/],
  ["wipe db 0", 4, "GET volumes/db", /^db, instance 0: volume data \(100MiB\) on h1\nerror: not confirmed/],
  ["wipe db 0 --keep --yes -o json", 0, "POST set-aside/db?volume=v0", /"order": "wipe"/],
  ["accept db 0", 0, "POST accept/db?index=0", /^accepted the data of db, instance 0\n$/],
  ["purge db T1 --yes -o json", 0, "DELETE removed/db?version=T1", /"order": "purge"/],
  ["routes", 0, "GET routes", /^URL +SERVICE +EXPIRES +FEATURES +PROBLEM\nhttp:\/\/a\.test +\/web .*\n$/],
  ["grant add a.test bob --routes remove", 0, "PUT grants/a.test?routes=remove", /^a\.test is granted to bob\n$/],
  ["grant ls", 0, "GET grants", /^TARGET +PRINCIPAL\na\.test +bob\n$/],
  ["grant rm a.test --routes keep", 0, "DELETE grants/a.test?routes=keep", /^the grant of a\.test is removed\n$/],
  ["acme enable letsencrypt --email ann@a.test -o json", 0, "PUT acme", /"order": "enable"/],
  ["acme show", 0, "GET acme", /^apiVersion: mesarch\/v1\nkind: Acme\ndirectory: https:\/\/ca\.test\n$/],
  ["acme renew a.test", 0, "POST acme/renew/a.test", /^the certificate of a\.test is ordered now; .*\n$/],
  ["acme disable", 0, "DELETE acme", /^ACME is disabled; .*\n$/],
  ["secret set key {F}", 0, "PUT secrets/key?details=true", /^secret key is stored; .*\n$/],
  ["secret ls", 0, "GET secrets?details=true", /^NAME +CHANGED +RUNNING WITH AN OLD VALUE\nkey /],
  ["secret rm key -o json", 0, "DELETE secrets/key", /"order": "remove"/],
  ["accept-restore", 4, "GET accept-restore", /^no connected ingress keeps earlier routes.*\nerror: not confirmed/],
  ["accept-restore --yes -o json", 0, "POST accept-restore", /"order": "accept",\n +"id": "restore"/],
];

let requests: string[] = [];
const server = createServer(({ method, url }, response) => {
  const request = `${method} ${url.replace("/mesarch/v1/", "").replace(/requestId=[^&]*&/, "")}`;
  requests.push(request);
  const body = RESPONSES[request.split("?")[0]] ?? {};
  response.writeHead(body.code === undefined ? 200 : 409, { connection: "close", [FEATURES_HEADER]: "copies,backups" }).end(JSON.stringify(body));
});
let master: FakeMaster;

test.before("the framework starts", async () => {
  await once(server.listen(0, "127.0.0.1"), "listening");
  master = await FakeMaster.start("m1");
  master.lead(5);
  const value = FrameworkAddress.fromPartial({ url: `http://127.0.0.1:${server.address().port}`, isConnected: true });
  master.onOperator = ({ call }) =>
    call.$case === "getStatus" ? { $case: "status", value: Status.fromPartial({}) } : { $case: "frameworkAddress", value };
});

test.after.always("the framework stops", async () => {
  server.close();
  await master[Symbol.asyncDispose]();
});

async function run(line: string) {
  requests = [];
  const placeholders = { "{D}": import.meta.dirname, "{F}": join(import.meta.dirname, "e9621c43/service.yaml") };
  // The option before the command must reach every subcommand.
  const result = await runCliInProcess([], "--masters", master.address, ...line.split(" ").map((word) => placeholders[word] ?? word));
  return { ...result, requests };
}

for (const [line, code, request, output] of LINES) {
  test.serial(`service ${line} works as it did, and like its new name`, async (t) => {
    const result = await run(`service ${line}`);
    t.is(result.code, code, result.err);
    t.is(result.requests.findLast((each) => !each.startsWith("GET")) ?? result.requests.at(-1), request);
    t.regex(result.out + result.err, output);
    t.deepEqual(await run(line.replace(/^\S+/, (former) => FORMER_NAMES[former].name)), result);
  });
}

test.serial("each former name has the options and subcommands of its new name, but is in no list", async (t) => {
  const list = (await run("service --help")).out + (await run("completion candidates fish -- mesarch service ")).out;
  t.regex(list, /^ +apply [^]*^apply\t/m);
  t.deepEqual(Object.keys(FORMER_NAMES).toSorted(), [...new Set(LINES.map(([line]) => line.split(" ")[0]))].toSorted());
  for (const [former, { name }] of Object.entries(FORMER_NAMES)) {
    const [old, present] = [(await run(`help service ${former}`)).out, (await run(`${name} --help`)).out];
    t.true(old.startsWith(`Usage: mesarch service ${former} `), old);
    t.is(old.replace(/.*\n/, ""), `${present.replace(/.*\n/, "")}\nThe manual calls this command mesarch ${name}.\n`);
    t.notRegex(list, new RegExp(`^ {0,2}${former}\\s`, "m"));
  }
});
