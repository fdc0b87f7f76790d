/** The texts of an HTTP request cost time linear in their length (13.7). */
import test from "ava";
import { SandboxPaths } from "../../src/agent/reporting/sandbox-paths.ts";
import { acceptOrigin, originOf } from "../../src/api/call-traces.ts";
import { AttachedFiles } from "../../src/api/host/attached-files.ts";
import { requestStreamFormat, responseStreamFormat } from "../../src/api/http/media-types.ts";
import { Router } from "../../src/api/http/router.ts";
import { readTarget } from "../../src/api/http/target.ts";
import { authentication } from "../../src/security/authentication.ts";
import { readGrant } from "../../src/core/model/access/caller.ts";
import { limits } from "../../src/core/model/bounds/limits.ts";
import { superlinearCost, TEXT_UNITS } from "../support/growth.ts";

const router = new Router("master", [{ path: "/weights" }, { path: "/api/v1" }, { path: "/api/v1/scheduler" }]);
const sandboxes = new SandboxPaths({ workDirectory: "/work", agentId: () => "a1", sandbox: (run) => `/work/runs/${run}`, known: () => [] });
const files = new AttachedFiles(sandboxes);
files.attach("/agent/log", "/var/log/agent");
const callerOf = authentication({ isRequired: true });

const readers: Readonly<Record<string, (text: string) => unknown>> = {
  "the path": (text) => router.find(readTarget(text).path),
  "the rest of a route's path": (text) => router.find(`/master/weights/${text}`),
  "the query": (text) => [...readTarget(`/state?${text}`).query],
  "the path of a file": (text) => files.rootOf(text),
  "the path of a sandbox": (text) => sandboxes.get(`${text}/`),
  Accept: (text) => responseStreamFormat(text, text),
  "Content-Type": (text) => requestStreamFormat(text, undefined),
  "a Basic credential": (text) => callerOf({ authorization: `Basic ${text}\u2028.` }),
  "a forwarded caller": (text) => readGrant(`mesarch:framework/f?${text}`),
  "trace headers": (text) => acceptOrigin(originOf(() => text)),
};

for (const [name, read] of Object.entries(readers)) {
  test(`13.7 ${name} of a request takes linear time`, (t) => {
    // The second size is just within the bound on the path of a file.
    for (const length of [limits.requestHeadersBytes, 16_000]) {
      for (const unit of [...TEXT_UNITS, "/containers/a", "a=b&", "a/b;q=1,", "%41"]) {
        const cost = superlinearCost(length, (size) => {
          const text = unit.repeat(size / unit.length);
          return () => {
            try {
              read(text);
            } catch {
              // A refusal is as good as a result here.
            }
          };
        });
        t.is(cost, undefined, JSON.stringify(unit));
      }
    }
  });
}

test("a long path still finds the route of its longest prefix", (t) => {
  const rest = "a/".repeat(10_000).slice(0, -1);
  t.deepEqual(router.find(`/master/api/v1/scheduler/${rest}`), { route: { path: "/api/v1/scheduler" }, rest });
});

test("13.7 a file path beyond its bound is refused", async (t) => {
  t.is(files.rootOf(`/agent/log${"/a".repeat(8_000)}`), "/var/log/agent");
  await t.throwsAsync(files.read(`/agent/log${"/a".repeat(9_000)}`, 0), { code: "invalid", message: /longer than 16384 characters/ });
});
