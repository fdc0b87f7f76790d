import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import { createServer as createTlsServer } from "node:https";
import { createServer as createTcpServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { freePorts } from "../../../src/cli/dev/free-ports.ts";
import { Command } from "commander";
import { addApplicationFlags, applicationOf } from "../../../src/cli/drill/application-options.ts";
import { Application } from "../../../src/cli/drill/application.ts";
import { FaultNotCaused } from "../../../src/cli/drill/custom-round.ts";
import { PERIOD_MS, RequestLog } from "../../../src/cli/drill/request-log.ts";
import { findTargets, request } from "../../../src/cli/drill/request-targets.ts";
import { RequestTraces } from "../../../src/cli/drill/request-traces.ts";
import { drillScreen } from "../../../src/cli/drill/show.ts";
import { runCli } from "../../../src/cli/program.ts";
import { sampleReport } from "../../support/fakes/drill-report.ts";
import { memoryIo } from "../../support/fakes/memory-io.ts";
import { selfSigned } from "../../support/self-signed.ts";
import { eventually } from "../../support/time/eventually.ts";
import { WAIT_TIMEOUT_MS } from "../../support/time/timeouts.ts";

const { signal } = new AbortController();

/** Each character is a request, which ends after 10 ms. "x" fails. */
function logOf(pattern) {
  const log = new RequestLog();
  pattern.split("").forEach((each, index) => log.end(log.begin(index * PERIOD_MS), index * PERIOD_MS + 10, each === "x" ? "status 503" : undefined));
  return log;
}

test("an outage is the time between two successful responses", (t) => {
  const outages = [{ from_ms: 100, to_ms: 260, failed: 3, reason: "status 503" }];
  t.deepEqual(logOf("ooxxxoo").summary(), { sent: 7, failed: 3, failed_in_outages: 3, longest_outage_ms: 200, outages, unmeasured_ms: 0 });
  t.is(logOf("ooooo").summary().longest_outage_ms, 0);
  t.is(logOf("ooxxxx").summary().longest_outage_ms, 200, "one that has not ended counts too");
});

test("the failures of a URL that fails only in part are not within outages, but those of each round's short outage are", (t) => {
  t.is(logOf(`o${"x".repeat(20)}ooxoxxxxx`).summary().failed_in_outages, 25);
  t.like(logOf("oxx".repeat(200)).summary(), { failed: 400, failed_in_outages: 2 });
  const log = logOf("oxxxo");
  log.beginRound();
  for (const at of [300, 350]) log.end(log.begin(at), at + 10, "status 503");
  t.is(log.summary().failed_in_outages, 5);
});

test("a hang is an outage although no request fails, and a stall of the drill is not", (t) => {
  const [hung, stalled] = [logOf("oo"), logOf("oo")];
  stalled.skip(100, 1_100);
  for (const log of [hung, stalled]) log.end(log.begin(100), 1_110);
  t.like(hung.summary(), { failed: 0, longest_outage_ms: 1_050 });
  t.like(stalled.summary(), { longest_outage_ms: 0, unmeasured_ms: 1_000 });
});

test("a stall of the drill during a hang does not shorten the outage", (t) => {
  const log = logOf("oo");
  const hanging = log.begin(100);
  log.skip(1_000, 2_000);
  log.end(hanging, 3_060);
  t.is(log.summary().longest_outage_ms, 3_000);
});

test("a URL of which some requests fail does not work, and neither does one with an old open request", (t) => {
  t.false(logOf("oox".repeat(30) + "oo").isWorking(0));
  const log = logOf(`x${"o".repeat(40)}`);
  t.true(log.isWorking(0));
  log.begin(3_000);
  log.end(log.begin(3_050), 3_060);
  t.false(log.isWorking(3_000));
});

test("the time in which most requests failed ends with the failures, and scattered ones do not add up", (t) => {
  t.is(logOf(`ooo${"xxo".repeat(20)}${"o".repeat(10)}x`).mostlyFailingMs, 59 * PERIOD_MS);
  t.is(logOf("xoo".repeat(20)).mostlyFailingMs, PERIOD_MS);
  t.is(logOf(`xxx${"o".repeat(3)}xx`).mostlyFailingMs, 3 * PERIOD_MS);
});

test("the intervals are bounded, and the longest is kept", (t) => {
  const { outages, failed } = logOf(`oxxxxx${`${"o".repeat(20)}x`.repeat(500)}`).summary();
  t.deepEqual([outages.length, outages[0].failed, failed], [100, 5, 505]);
});

async function listen(t, server) {
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.teardown(() => server.close().closeAllConnections());
  return server.address().port;
}

function watch(url, more = {}) {
  const origin = performance.now();
  const requests = { urls: [new URL(url)], serviceIds: [], timeoutMs: WAIT_TIMEOUT_MS };
  const operator = { findFramework: async () => ({ isConnected: false }) };
  const recovery = { ms: WAIT_TIMEOUT_MS, longestMs: WAIT_TIMEOUT_MS };
  return Application.watch({ requests, recovery, ...more }, { operator, note: () => {}, signal, now: () => performance.now() - origin });
}

test("another class of status fails a request, and the report has no password or query", async (t) => {
  const [statuses, seen] = [[], new Set()];
  const server = createServer(({ url, headers }, response) => {
    seen.add(`${url} ${headers.authorization}`);
    response.writeHead(statuses.shift() ?? 200, { location: "/elsewhere" }).end();
  });
  const port = await listen(t, server);
  await using application = await watch(`http://me:secret@127.0.0.1:${port}/cart?key=secret`);
  await application.beginRound();
  statuses.push(204, 302, 404, 503);
  await eventually("the fault", () => statuses.length === 0);
  t.like(await application.endRound(() => {}), { wasAffected: true, findings: [] });
  t.like(application.facts, { urls: [{ url: `http://127.0.0.1:${port}/cart`, address: "127.0.0.1", failed: 3, recovered: true }] });
  t.deepEqual([...seen], [`/cart?key=secret Basic ${btoa("me:secret")}`]);
});

test("by default 1% of the requests may fail, without the outages that --max-outage allows", async (t) => {
  const port = await listen(
    t,
    createServer((_, response) => response.end()),
  );
  const requests = { urls: [new URL(`http://127.0.0.1:${port}/`)], serviceIds: [], timeoutMs: WAIT_TIMEOUT_MS };
  async function verdictsWith(objectives) {
    await using application = await watch(requests.urls[0], { requests: { ...requests, ...objectives } });
    const verdictOf = (pattern) => {
      const urls = [{ ...application.facts.urls[0], ...logOf(`${"o".repeat(200)}${pattern}o`).summary() }];
      return sampleReport("x", [{}], { ...application.facts, urls }).verdict;
    };
    return ["x", "x".repeat(40), "x".repeat(200), "xxo".repeat(20)].map(verdictOf).join(" ");
  }
  t.deepEqual(
    await Promise.all([{}, { maxOutageMs: 5_000 }, { maxOutageMs: 5_000, maxFailedShare: 0.01 }, { maxFailedShare: 1 }].map(verdictsWith)),
    ["held missed missed missed", "held held missed missed", "held missed missed missed", "held held held held"],
  );
});

test("the report has the trace ids of the first failed and the slowest request if the server confirms them", async (t) => {
  const screenOf = ({ facts }) => drillScreen({ ...sampleReport(), ...facts });
  async function drill(confirms) {
    const ids = [];
    let held;
    const server = createServer(({ headers }, response) => {
      const count = ids.push(headers["mesarch-trace-id"]);
      if (confirms && ids.at(-1) !== undefined) response.setHeader("mesarch-trace-id", ids.at(-1));
      if (count === 45) return void (held = response);
      if (count === 90) held.end();
      response.writeHead(count === 60 ? 503 : 200).end();
    });
    await using application = await watch(`http://127.0.0.1:${await listen(t, server)}/`);
    await eventually("the slow response", () => application.facts.urls[0].sent >= 90);
    t.deepEqual(application.facts.urls[0].trace_ids, confirms ? { first_failed: ids[59], slowest: ids[44] } : {});
    t.is(screenOf(application).includes(`traces: first failed ${ids[59]}; slowest ${ids[44]}`), confirms);
  }
  await Promise.all([drill(true), drill(false)]);
});

test("a request without a response counts as traced only if all successful ones were", (t) => {
  const traces = new RequestTraces();
  traces.add({ traceId: "slow", sentAt: 0, durationMs: 9, hasFailed: false, progress: "traced" });
  traces.add({ traceId: "refused", sentAt: 2, durationMs: 1, hasFailed: true, progress: "traced" });
  traces.add({ traceId: "unanswered", sentAt: 1, durationMs: 99, hasFailed: true, progress: "sent" });
  t.deepEqual(traces.summary(), { trace_ids: { first_failed: "unanswered", slowest: "slow" } });
  traces.add({ traceId: "other", sentAt: 3, durationMs: 1, hasFailed: false, progress: "answered" });
  t.deepEqual(traces.summary(), { trace_ids: { slowest: "slow" } });
});

test("an address that was unreachable has no trace ids, not even of the requests before", (t) => {
  const traces = new RequestTraces();
  traces.add({ traceId: "unexported", sentAt: 0, durationMs: 9, hasFailed: false, progress: "traced" });
  traces.add({ traceId: "in flight", sentAt: 1, durationMs: 99, hasFailed: true, progress: "sent" });
  traces.add({ traceId: "unconnected", sentAt: 2, durationMs: 99, hasFailed: true, progress: "unreachable" });
  t.deepEqual(traces.summary(), { trace_ids: {}, was_unreachable: true });
});

test("a request has not reached the server if its connection is refused or dropped, or its handshake hangs", async (t) => {
  async function progressOf(scheme, port, stop = signal) {
    const trace = { id: "1", progress: "unreachable" };
    await request({ url: new URL(`${scheme}://127.0.0.1:${port}/`), address: "127.0.0.1" }, WAIT_TIMEOUT_MS, stop, trace);
    return trace.progress;
  }
  async function afterFirstBytes(scheme, act) {
    const timeout = new AbortController();
    const server = createTcpServer((socket) => socket.on("error", () => {}).once("data", () => act(socket, timeout)));
    await once(server.listen(0, "127.0.0.1"), "listening");
    return progressOf(scheme, server.address().port, timeout.signal).finally(() => server.close());
  }
  t.is(await afterFirstBytes("http", (_, timeout) => timeout.abort()), "sent");
  t.is(await afterFirstBytes("https", (_, timeout) => timeout.abort()), "unreachable");
  t.is(await afterFirstBytes("http", (socket) => socket.destroy()), "unreachable");
  t.is(await progressOf("http", (await freePorts(1))[0]), "unreachable");
});

test("the report has the ids of the failed requests that an ingress records, without any tracing", async (t) => {
  const ids = [];
  const statuses = { 50: 503, 51: 404, 52: 500, 54: 502 };
  const server = createServer((_, response) => {
    const count = ids.push(randomUUID());
    response.writeHead(statuses[count] ?? 200, { "x-request-id": count === 52 ? "not of an ingress" : ids.at(-1) });
    if (count === 53) response.write("half", () => response.destroy());
    else response.end();
  });
  await using application = await watch(`http://127.0.0.1:${await listen(t, server)}/`);
  await eventually("the failures", () => application.facts.urls[0].failed === 5);
  const recorded = [ids[49], ids[52], ids[53]];
  t.deepEqual(application.facts.urls[0].failed_request_ids.toSorted(), recorded.toSorted());
  const screen = drillScreen({ ...sampleReport(), ...application.facts });
  for (const text of [...recorded, "mesarch trace request"]) t.true(screen.includes(text), text);
});

test("a URL that still fails at the end, and a failed check, break the application", async (t) => {
  const server = createServer((_, response) => response.end());
  const port = await listen(t, server);
  await using application = await watch(`http://127.0.0.1:${port}/`, {
    recovery: { ms: 1, longestMs: 1 },
    checks: [async () => "exited with code 3"],
  });
  await application.beginRound();
  server.removeAllListeners("request").on("request", (_, response) => response.writeHead(500).end());
  await eventually("a failed request", () => application.facts.urls[0].failed > 0);
  const findings = [`requests to http://127.0.0.1:${port}/ still fail: status 500`, "the --check command exited with code 3"];
  t.like(await application.endRound(() => {}), { check: "failed", findings });
  t.like(application, { isBroken: true, facts: { urls: [{ recovered: false }] } });
});

test("a URL that begins to fail during the check breaks the application", async (t) => {
  const server = createServer((_, response) => response.end());
  const port = await listen(t, server);
  const check = async () => void server.removeAllListeners("request").on("request", (_, response) => response.writeHead(500).end());
  await using application = await watch(`http://127.0.0.1:${port}/`, { recovery: { ms: 1, longestMs: 1 }, checks: [check] });
  await application.beginRound();
  t.like(await application.endRound(() => {}), { check: "passed", findings: [`requests to http://127.0.0.1:${port}/ still fail: status 500`] });
  t.true(application.isBroken);
});

test("a URL that fails at times before the fault prevents the drill", async (t) => {
  let count = 0;
  const port = await listen(
    t,
    createServer((_, response) => response.writeHead(++count % 5 === 0 ? 503 : 200).end()),
  );
  await t.throwsAsync(watch(`http://127.0.0.1:${port}/`), { instanceOf: FaultNotCaused, message: /already fails: status 503/ });
});

test("a response whose body does not arrive in time fails", async (t) => {
  const port = await listen(
    t,
    createServer((_, response) => response.write("half")),
  );
  t.is(await request({ url: new URL(`http://127.0.0.1:${port}/`), address: "127.0.0.1" }, 100, signal), "no response within 100ms");
});

test("a route is requested at its ingress, also with a private certificate, which a typed URL may not have", async (t) => {
  const directory = mkdtempSync(join(tmpdir(), "mesarch-drill-"));
  t.teardown(() => rmSync(directory, { recursive: true }));
  const [cert, key] = await selfSigned(directory);
  const seen = [];
  const port = await listen(
    t,
    createTlsServer({ cert, key }, ({ socket, headers }, response) => response.end(void seen.push(socket.servername, headers.host))),
  );
  const search = (body) => ({ api: { call: async () => ({ body }) }, timeoutMs: WAIT_TIMEOUT_MS, note: () => {}, signal });
  const routes = [{ viaIngresses: [{ host: "127.0.0.1", url: `https://shop.test:${port}` }] }];
  t.like(await findTargets([], ["web"], search(routes)), [{ address: "127.0.0.1", status: 200 }]);
  t.deepEqual(seen, ["shop.test", `shop.test:${port}`]);
  await t.throwsAsync(findTargets([new URL(`https://127.0.0.1:${port}`)], [], search([])), { message: /SELF_SIGNED/ });
  await t.throwsAsync(findTargets([], ["web"], search([{ viaIngresses: [] }])), { message: /no ingress forwards/ });
});

test("flags that would measure nothing are rejected", async (t) => {
  for (const flag of [
    "--url=shop",
    "--url=ftp://shop",
    "--url=",
    "--check=",
    "--routes-of=",
    "--max-outage=1s",
    "--max-failed=1%",
    "--request-timeout=1s",
  ])
    t.is(await runCli(["drill", "run", "--kind=crash", flag], memoryIo({})), 64, flag);
});

test("a share that is ambiguous or out of range is rejected, and so is an empty last check", async (t) => {
  for (const flag of ["--max-failed=1", "--max-failed=5", "--max-failed=101%", "--max-failed=few", "--check="])
    t.is(await runCli(["drill", "run", "--kind=crash", "--url=http://127.0.0.1/", "--check=true", flag], memoryIo({})), 64, flag);
});

test("each --check runs, also after one that has failed or is empty", async (t) => {
  const io = memoryIo({});
  const flags = ["--check=echo first; exit 3", "--check=", "--check=echo second", "--check=exit 4"];
  const { checks } = applicationOf(addApplicationFlags(new Command()).parse(flags, { from: "user" }), "crash", { masters: [] }, io);
  await using application = await watch("http://127.0.0.1/", { requests: undefined, checks });
  await application.beginRound();
  const findings = ["the --check command 1 of 3 exited with code 3", "the --check command 3 of 3 exited with code 4"];
  t.like(await application.endRound(() => {}), { check: "failed", findings });
  t.is(io.err(), "first\nsecond\n");
});
