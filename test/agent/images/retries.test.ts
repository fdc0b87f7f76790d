import type { ServerResponse } from "node:http";
import test from "ava";
import { systemClock } from "../../../src/util/async/clock.ts";
import { connectionError } from "../../../src/agent/images/exchange.ts";
import { digestOf } from "../../../src/agent/images/manifest.ts";
import { TemporaryError } from "../../../src/agent/util/retries.ts";
import { image, layerBytes, openSource, pulls, requiringToken, respond, SkippingClock } from "./registry-fixtures.ts";
import { SmallRegistry } from "./small-registry.ts";

const requests = { token: "/token", manifest: "/manifests/", configuration: digestOf(image.blobs[0]!), layer: digestOf(layerBytes) };
const faults: Record<string, (response: ServerResponse) => unknown> = {
  ...Object.fromEntries([408, 429, 500, 502, 503, 504].map((status) => [`status ${status}`, (response) => respond(response, status)])),
  "a reset": (response) => response.socket!.resetAndDestroy(),
  "a cut body": (response) => response.writeHead(200, { "content-length": 1_000_000 }).write("", () => response.destroy()),
};

for (const [name, marker] of Object.entries(requests)) {
  test(`the request for the ${name} is retried after each kind of temporary failure`, async (t) => {
    await using registry = await SmallRegistry.serve(image);
    const authenticate = requiringToken(`http://${registry.address}`);
    for (const [fault, inject] of Object.entries(faults)) {
      let remaining = 2;
      registry.intercept = (request, response) => {
        if (remaining === 0 || !request.url!.includes(marker)) return authenticate(request, response);
        remaining -= 1;
        inject(response);
        return true;
      };
      t.true(await pulls(`${registry.address}/app`), fault);
      t.is(remaining, 0, fault);
    }
  });
}

test("a lasting failure is reported after six attempts with growing pauses, and a permanent one immediately", async (t) => {
  await using registry = await SmallRegistry.serve(image);
  for (const [status, attempts] of [
    [503, 6],
    [404, 1],
    [403, 1],
    [501, 1],
  ] as const) {
    const clock = new SkippingClock();
    registry.asked.length = 0;
    registry.intercept = (_, response) => respond(response, status);
    await t.throwsAsync(pulls(`${registry.address}/app`, { clock }), { message: new RegExp(`^${registry.address} `) });
    t.is(registry.asked.length, attempts);
    t.deepEqual(
      clock.pauses.map((ms) => 2 ** Math.ceil(Math.log2(ms / 500))),
      [1, 2, 4, 8, 16].slice(0, attempts - 1),
    );
  }
});

test("Retry-After is obeyed as seconds and as a date, unless it exceeds the stall timeout", async (t) => {
  await using registry = await SmallRegistry.serve(image);
  const clock = new SkippingClock();
  const headers = ["7", new Date(clock.wall() + 20_000).toUTCString()];
  registry.intercept = (_, response) => headers.length > 0 && respond(response, 429, { "retry-after": headers.shift()! });
  t.true(await pulls(`${registry.address}/app`, { clock }));
  t.deepEqual(clock.pauses, [7_000, 20_000]);

  headers.push("21600");
  await t.throwsAsync(pulls(`${registry.address}/app`, { clock }), { message: /is rate limiting requests$/ });
  t.is(clock.pauses.length, 2);
});

test("a download that is cut after every 100 kB completes", async (t) => {
  await using registry = await SmallRegistry.serve(image);
  registry.intercept = ({ url, headers }, response) => {
    if (!url!.endsWith(requests.layer)) return false;
    const rest = layerBytes.subarray(Number(/\d+/.exec(headers.range ?? "0")![0]));
    response.writeHead(headers.range === undefined ? 200 : 206, { "content-length": rest.length });
    response.write(rest.subarray(0, 100_000), () => response.socket!.end());
    return true;
  };
  t.true(await pulls(`${registry.address}/app`));
  t.true(registry.asked.length > 10);
});

test("an abort ends the pause before a retry", async (t) => {
  await using registry = await SmallRegistry.serve(image);
  registry.intercept = (_, response) => respond(response, 503, { "retry-after": "30" });
  const kill = new AbortController();
  const after = (ms: number): (() => void) => {
    if (ms === 30_000) queueMicrotask(() => kill.abort(new Error("killed")));
    return () => {};
  };
  const source = await openSource(`${registry.address}/app`, { clock: { ...systemClock, after } });
  await t.throwsAsync(source.document(undefined, kill.signal), { message: "killed" });
  t.is(registry.asked.length, 1);
});

test("an outage of the name server or the registry is temporary, but an unknown name or a bad certificate is not", (t) => {
  const isTemporary = (code: string): boolean => connectionError("host", Object.assign(new Error("failed"), { code })) instanceof TemporaryError;
  t.deepEqual(["EAI_AGAIN", "ECONNREFUSED", "ETIMEDOUT", "ENOTFOUND", "CERT_HAS_EXPIRED"].map(isTemporary), [true, true, true, false, false]);
});
