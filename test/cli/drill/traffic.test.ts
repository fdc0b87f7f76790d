import { once } from "node:events";
import { createServer } from "node:http";
import test from "ava";
import { Traffic } from "../../../src/cli/drill/traffic.ts";
import { eventually } from "../../support/time/eventually.ts";
import { WAIT_TIMEOUT_MS } from "../../support/time/timeouts.ts";

/** `statusOf` gets the path and the number of the request to it. Returns the server's origin. */
async function serve(t, statusOf) {
  const counts = new Map();
  const server = createServer(({ url }, response) => {
    counts.set(url, (counts.get(url) ?? 0) + 1);
    response.writeHead(statusOf(url, counts.get(url))).end();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.teardown(() => server.close().closeAllConnections());
  return `http://shop.test:${server.address().port}`;
}

const trafficTo = (targets) =>
  new Traffic(
    targets.map(({ url, ...more }) => ({ url: new URL(url), address: "127.0.0.1", status: 200, ...more })),
    WAIT_TIMEOUT_MS,
    () => performance.now(),
  );

test("an ingress on a host that was down is excused only if its route has another, and a typed URL never is", async (t) => {
  const url = await serve(t, () => 200);
  const [up, down] = ["127.0.0.1", "localhost"];
  using traffic = trafficTo([
    { url, address: down, route: "shared" },
    { url, address: up, route: "shared" },
    { url, address: down, route: "alone" },
    { url, address: down },
    { url, address: up },
  ]);
  const excused = () => traffic.reports.map(({ judged }) => judged !== undefined);
  traffic.beginRound();
  traffic.excuse(new Set([up, down]));
  t.false(excused().includes(true));
  traffic.excuse(new Set([down]));
  t.deepEqual(excused(), [true, false, false, false, false]);
});

test("a finding names a URL that answered only with refusals before the fault", async (t) => {
  const origin = await serve(t, (path, count) => (path === "/mixed" && count === 5 ? 429 : Number(path.slice(1)) || 404));
  const paths = { "/200": 200, "/302": 302, "/401": 401, "/403": 403, "/404": 404, "/mixed": 404 };
  using traffic = trafficTo(Object.entries(paths).map(([path, status]) => ({ url: `${origin}${path}`, status })));
  await traffic.warmUp(new AbortController().signal);
  const finding = (status) => `before the fault, ${origin}/${status} answered only with ${status}, so its application may not have been reached`;
  t.deepEqual(traffic.caveats(), [401, 403, 404].map(finding));
});

test("a finding names --max-failed if most requests failed for longer than --max-outage", async (t) => {
  const origin = await serve(t, (_, count) => (count % 3 === 1 ? 200 : 500));
  using traffic = trafficTo([{ url: origin }]);
  const [finding] = await eventually("the finding", () => traffic.caveats(500).length > 0 && traffic.caveats(500));
  t.regex(finding, /^most requests to http:..shop.test:\d+\/ at 127.0.0.1 failed for .*--max-failed/);
  t.deepEqual([traffic.caveats(10 * WAIT_TIMEOUT_MS), traffic.caveats()], [[], []]);
});
