/** The files of the web UI, their content security policy, and the event stream, on an open cluster. */
import { mkdir, mkdtemp, rm, writeFile } from "node:fs/promises";
import { get } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { loadUiFiles } from "../../../../src/api/host/ui-files.ts";
import { openMasterHttp } from "../../../../src/api/http/master-server.ts";
import { defaultSuspicionSettings } from "../../../../src/core/election/suspicion.ts";
import { bundledFrameworkUrls } from "../../../../src/core/views/framework-address.ts";
import { Tables } from "../../../../src/core/registry/tables.ts";
import { RawScheduler, Rig, until } from "../../../hostile/rig.ts";
import { eventually } from "../../../support/time/eventually.ts";
import { frameworkRow } from "../../../support/clusters/secured.ts";

const LONG_MS = 600_000;
const PATIENT = { stallAfterMs: LONG_MS, suspicion: { ...defaultSuspicionSettings, silenceMs: LONG_MS, stuckMs: LONG_MS } };

let leader: Rig;
let standby: Rig;
let directory: string;
let server: { port: number; close(): void };

test.before(async () => {
  directory = await mkdtemp(join(tmpdir(), "mesarch-ui-"));
  leader = await Rig.start({ ...PATIENT, name: "m1" });
  standby = await Rig.start({ ...PATIENT, name: "m2" }, [], { server: leader.server });
  const listen = { host: "127.0.0.1", port: 0 };
  const uiFiles = loadUiFiles(directory);
  server = await openMasterHttp({ listen, hostname: "127.0.0.1", relay: false, log: leader.telemetry.log, uiFiles, services: () => leader.master });
  await eventually("both masters", () => [leader, standby].every(({ master }) => master.views.view.masters.length === 2));
});
test.after.always(async () => {
  server.close();
  await standby[Symbol.asyncDispose]();
  await leader[Symbol.asyncDispose]();
  await rm(directory, { recursive: true });
});

/** Unlike `fetch`, this sends the path and the headers as they are. */
function read(path: string, headers = {}): Promise<{ status: number; text: string; headers: any }> {
  return new Promise((resolve, reject) => {
    get({ host: "127.0.0.1", port: server.port, path, headers, agent: false }, (response) => {
      const result = (chunks: Buffer[]) => ({ status: response.statusCode!, headers: response.headers, text: Buffer.concat(chunks).toString() });
      resolve(response.toArray().then(result));
    }).on("error", reject);
  });
}

/** Collects the lines of an event stream until the test ends. */
async function follow(t, rig: Rig, query = ""): Promise<{ status: number; lines: any[]; close(): void }> {
  const lines: any[] = [];
  const request = get({ host: "127.0.0.1", port: rig.http, path: `/mesarch/v1/operator/events${query}`, agent: false });
  t.teardown(() => request.destroy());
  const response: any = await new Promise((resolve, reject) => request.on("response", resolve).on("error", reject));
  let rest = "";
  response.setEncoding("utf8").on("error", () => {});
  response.on("data", (chunk: string) => {
    const parts = (rest + chunk).split("\n");
    rest = parts.pop()!;
    lines.push(...parts.map((line) => JSON.parse(line)));
  });
  return { status: response.statusCode, lines, close: () => request.destroy() };
}

test.serial("a master without a built UI explains that, and serves it once it is built", async (t) => {
  const missing = await read("/ui/");
  t.is(missing.status, 404);
  t.regex(missing.text, /npm run build/);
  await mkdir(join(directory, "assets"));
  const files = { "assets/a-1.js": "plain", "assets/a-1.js.br": "br", "assets/a-1.js.gz": "gzip", "secret.txt": "secret", "index.html": "page" };
  for (const [name, text] of Object.entries(files)) await writeFile(join(directory, name), text);
  t.like(await read("/ui/"), { status: 200, text: "page", headers: { "content-type": "text/html; charset=utf-8", "cache-control": "no-cache" } });
});

test.serial("the root leads to the UI, deep links get the page, and released routes are unchanged", async (t) => {
  for (const path of ["/", "/ui"]) t.like(await read(path), { status: 302, headers: { location: "/ui/" } });
  for (const path of ["/ui/tasks/web.1?tab=logs", "/ui/services/a%2Fb", "/ui/secret.txt"]) t.like(await read(path), { status: 200, text: "page" });
  for (const path of ["/tasks", "/master/roles", "/frameworks"]) t.regex((await read(path)).text, /^\{"/);
  for (const path of ["/nothing", "/ui/assets/none.js", "/ui/assets/../secret.txt", "/ui/assets/%2e%2e%2fsecret.txt", "/ui/assets/a-1.js.br"]) {
    t.is((await read(path)).status, 404, path);
  }
});

test.serial("assets are precompressed and immutable, and outlast their files", async (t) => {
  await rm(join(directory, "assets"), { recursive: true });
  for (const [accepted, encoding] of [["gzip, deflate, br", "br"], ["GZIP;q=0.5, br; q=0", "gzip"], ["zstd"], [""]]) {
    t.like(await read("/ui/assets/a-1.js", { "Accept-Encoding": accepted }), {
      text: encoding ?? "plain",
      headers: {
        "content-encoding": encoding,
        "content-type": "text/javascript; charset=utf-8",
        "cache-control": "public, max-age=31536000, immutable",
        vary: "Accept-Encoding, Origin",
      },
    });
  }
});

test.serial("another master's page may load a script, and other sites and rebound names may not", async (t) => {
  const script = { "Sec-Fetch-Site": "cross-site", "Sec-Fetch-Dest": "script" };
  const origin = `http://localhost:${standby.http}`;
  t.like(await read("/ui/assets/a-1.js", { ...script, Origin: origin }), { status: 200, headers: { "access-control-allow-origin": origin } });
  t.is((await read("/ui/assets/a-1.js", { ...script, Origin: "http://evil.example" })).status, 403);
  for (const path of ["/ui/", "/mesarch/v1/session", "/mesarch/v1/operator/events"]) {
    t.is((await read(path, { Host: `evil.example:${server.port}`, Origin: origin })).status, 403, path);
  }
});

test.serial("the policy lists the masters, services and cron, and no other framework", async (t) => {
  const published = { services: "http://10.0.0.1:8080/; script-src *", cron: "http://*", other: "http://evil.example" };
  for (const [name, webuiUrl] of Object.entries(published)) {
    const framework = new RawScheduler(leader, name);
    framework.subscribe({ name, webuiUrl });
    await until(() => framework.subscribed, name);
  }
  const masters = [leader, standby].flatMap(({ http }) => [`http://127.0.0.1:${http}`, `http://localhost:${http}`]);
  const directives = (await read("/ui/")).headers["content-security-policy"].split("; ").map((text) => text.split(" "));
  const policy = Object.fromEntries(directives.map(([name, ...sources]) => [name, new Set(sources)]));
  const assets = new Set(["'self'", ...masters.map((origin) => `${origin}/ui/assets/`)]);
  const none = new Set(["'none'"]);
  t.deepEqual(policy, {
    "default-src": none,
    "script-src": assets,
    "style-src": assets,
    "img-src": new Set(["'self'", "data:"]),
    "connect-src": new Set(["'self'", ...masters, "http://10.0.0.1:8080"]),
    "base-uri": none,
    "form-action": none,
    "frame-ancestors": none,
  });
});

test.serial("where callers are authenticated, only a trusted framework is listed", (t) => {
  const tables = new Tables();
  for (const name of ["services", "cron"]) {
    const row: any = frameworkRow(name, name);
    row.record.info.webuiUrl = `https://${name}`;
    tables.apply(row);
  }
  const urls = (trusted: [string, string][]) => bundledFrameworkUrls(tables, { trustedFrameworks: new Map(trusted) }, true);
  t.deepEqual([urls([]), urls([["cron", "another"]]), urls([["cron", "cron"]])], [[], [], ["https://cron"]]);
});

test.serial("a caller has a bounded number of event streams, and a filter is validated", async (t) => {
  const caller = { kind: "viewer", principal: "vic" } as const;
  const open = (by: object, { signal } = stop) => leader.master.browsers.changes(by as never, { kinds: [], id: "", limit: 0 }, "http", signal);
  const [stop, one] = [new AbortController(), new AbortController()];
  t.teardown(() => stop.abort());
  for (let i = 0; i < 32; i++) open(caller, i === 0 ? one : stop);
  t.throws(() => open(caller), { code: "exhausted" });
  t.truthy(open({ ...caller, principal: "other" }));
  one.abort();
  t.truthy(open(caller));
  for (const query of ["?kinds=tasks", "?limit=51", "?limit=-1"]) t.is((await follow(t, leader, query)).status, 400);
});

test.serial("the event streams of both masters report changes, and continue across a handover", async (t) => {
  const [first, second] = [await follow(t, leader, "?kinds=framework&limit=5"), await follow(t, standby, "?kinds=framework&limit=5")];
  const subscribeUntilSeen = async (at: Rig, lines: any[]) => {
    await eventually("the subscription", () => lines.slice(1).some(({ stale, dropped }) => !stale && !dropped));
    const id = `new-at-${at.http}`;
    new RawScheduler(at, id).subscribe();
    return eventually("its event", () => lines.find(({ events }) => events.some(({ event }) => event.value.id === id)));
  };
  const { revision } = await subscribeUntilSeen(leader, first.lines);
  t.like(first.lines[0], { master: "m1", leader: "m1", stale: false, masters: [{ name: "m1", origin: `http://127.0.0.1:${leader.http}` }] });
  const stale = await eventually("the standby's summary", () => second.lines.find((line) => line.revision >= revision));
  t.like(stale, { master: "m2", leader: "m1", stale: true, changed: ["framework"], events: [] });

  const response = await fetch(`http://127.0.0.1:${standby.http}/mesarch/v1/operator/stepDown`, {
    method: "POST",
    headers: { "Content-Type": "application/json" },
  });
  t.like(await response.json(), { answer: { $case: "done" } });
  await eventually("the former leader's summary", () => first.lines.some((line) => line.leader === "m2" && line.stale));
  t.like(await subscribeUntilSeen(standby, second.lines), { leader: "m2", stale: false });
});
