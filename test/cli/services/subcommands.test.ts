/** The commands for data, routes and secrets, against a framework with fixed responses. */
import { once } from "node:events";
import { createServer } from "node:http";
import test from "ava";
import { FrameworkAddress, Status } from "../../../src/wire/gen/mesarch/v1/operator.ts";
import { runCliInProcess } from "../../support/cli-in-process.ts";
import { FakeMaster } from "../../support/fakes/fake-master.ts";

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
  "PUT secrets/key": { name: "key", isChanged: true, changedAt: null, outdatedServices: ["/web"] },
  "GET secrets": [{ name: "key", changedAt: null, outdatedServices: [] }],
  "GET accept-restore": { ingresses: [], services: [], serviceCount: 0 },
};

/** Each row has the words after `mesarch`, the exit code, the last change or else the last query, and the output. */
const LINES = [
  ["data copies db", 0, "GET copies/db", /^INSTANCE +TYPE +HOST +STATE +AGE +TAKEN +ID +IMAGE\n +0 +live +h1 .*\n +0 +copy +h2 .*\n$/],
  ["data backups db", 1, "POST find-backups/db?", /^error: \/db has no backups\n/],
  ["data kept", 0, "GET removed", /^ID +REMOVED +KEPT +VOLUMES +SIZE +HOSTS +INSTANCE\n\/db +T1 +until purged +1 +100MiB +h1 +all\n$/],
  ["data kept -o json", 0, "GET removed", /"kind": "RemovedServiceList"/],
  ["data backup db 0 --detach --wait 1m -o json", 0, "POST backup/db?index=0", /"order": "backup"/],
  ["data move db 0 --to h2 -d --wait 1m", 0, "POST move/db?index=0&to=h2", /^the move of \/db, instance 0 has begun; .*\n$/],
  [
    "data restore copy db 0 --from latest --host-is-off --yes -d --wait 1m",
    0,
    "POST recover/db?index=0&hostIsOff=true",
    /^the recovery of \/db, instance 0/,
  ],
  ["data restore copy db --as other --dry-run", 0, "POST recover/db?index=0&as=%2Fother&dryRun=true", /^\/other would start with the data\n$/],
  ["data restore copy db --host-is-off", 4, "POST recover/db?index=0&hostIsOff=true&dryRun=true", /error: not confirmed/],
  ["data restore copy db --host h1 --project shop", 64, undefined, /^error: give either the id of a service, or --host or --project\n/],
  ["data restore backup db 0 --cancel -o json", 0, "DELETE restore-backup/db?index=0", /"order": "restore-backup"/],
  ["data restore backup db --from 0123abcd -y -d --wait 1m", 1, "POST find-backups/db?index=0&from=0123abcd", /^error: \/db has no backups\n/],
  ["data restore kept db T1 --force -o json", 0, "POST switch-back/db?force=true&version=T1", /"order": "switch-back"/],
  ["data restore directory db 0 {D} --work-dir {D}", 3, "GET volumes/db", /^error: the volume v0 is on h1, and not in .*services\n/],
  ["data wipe db 0", 4, "GET volumes/db", /^db, instance 0: volume data \(100MiB\) on h1\nerror: not confirmed/],
  ["data wipe db 0 --keep --yes -o json", 0, "POST set-aside/db?volume=v0", /"order": "wipe"/],
  ["data accept db 0", 0, "POST accept/db?index=0", /^accepted the data of db, instance 0\n$/],
  ["data purge db T1 --yes -o json", 0, "DELETE removed/db?version=T1", /"order": "purge"/],
  ["route list", 0, "GET routes", /^URL +SERVICE +EXPIRES +FEATURES +PROBLEM\nhttp:\/\/a\.test +\/web .*\n$/],
  ["route grant add a.test bob --routes remove", 0, "PUT grants/a.test?routes=remove", /^a\.test is granted to bob\n$/],
  ["route grant ls", 0, "GET grants", /^TARGET +PRINCIPAL\na\.test +bob\n$/],
  ["route grant rm a.test --routes keep", 0, "DELETE grants/a.test?routes=keep", /^the grant of a\.test is removed\n$/],
  ["route acme enable letsencrypt --email ann@a.test -o json", 0, "PUT acme", /"order": "enable"/],
  ["route acme show", 0, "GET acme", /^apiVersion: mesarch\/v1\nkind: Acme\ndirectory: https:\/\/ca\.test\n$/],
  ["route acme renew a.test", 0, "POST acme/renew/a.test", /^the certificate of a\.test is ordered now; .*\n$/],
  ["route acme disable", 0, "DELETE acme", /^ACME is disabled; .*\n$/],
  ["secret set key {F}", 0, "PUT secrets/key?details=true", /^secret key is stored; .*\n$/],
  ["secret ls", 0, "GET secrets?details=true", /^NAME +CHANGED +RUNNING WITH AN OLD VALUE\nkey /],
  ["secret rm key -o json", 0, "DELETE secrets/key", /"order": "remove"/],
  ["snapshot accept", 4, "GET accept-restore", /^no connected ingress keeps earlier routes.*\nerror: not confirmed/],
  ["snapshot accept --yes -o json", 0, "POST accept-restore", /"order": "accept",\n +"id": "restore"/],
];

let requests: string[] = [];
const server = createServer(({ method, url }, response) => {
  const request = `${method} ${url.replace("/mesarch/v1/", "").replace(/requestId=[^&]*&/, "")}`;
  requests.push(request);
  const body = RESPONSES[request.split("?")[0]] ?? {};
  response.writeHead(body.code === undefined ? 200 : 409, { connection: "close" }).end(JSON.stringify(body));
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
  const placeholders = { "{D}": import.meta.dirname, "{F}": import.meta.filename };
  // The option before the command must reach every subcommand.
  const result = await runCliInProcess([], "--masters", master.address, ...line.split(" ").map((word) => placeholders[word] ?? word));
  return { ...result, requests };
}

for (const [line, code, request, output] of LINES) {
  test.serial(`${line} sends its request and reports the result`, async (t) => {
    const result = await run(line);
    t.is(result.code, code, result.err);
    t.is(result.requests.findLast((each) => !each.startsWith("GET")) ?? result.requests.at(-1), request);
    t.regex(result.out + result.err, output);
  });
}
