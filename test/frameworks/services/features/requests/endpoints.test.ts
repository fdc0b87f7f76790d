/** Users search the failed requests, and ingresses with real logs answer. */
import { randomUUID } from "node:crypto";
import test from "ava";
import { INQUIRY_PATH } from "../../../../../src/frameworks/routing/failed-requests.ts";
import { inquiryEndpoint } from "../../../../../src/frameworks/services/features/requests/endpoints.ts";
import { MAX_OPEN_PER_CALLER } from "../../../../../src/frameworks/services/features/requests/inquiries.ts";
import { reportIngress } from "../../../../../src/frameworks/services/features/routes/machine/ingresses.ts";
import { answerInquiries } from "../../../../../src/ingress/failures/answer-inquiries.ts";
import { FailureLog } from "../../../../../src/ingress/failures/failure-log.ts";
import { systemClock } from "../../../../../src/util/async/clock.ts";
import { idle, startApi } from "../../api/in-process.ts";

async function withIngresses(t, ...hosts) {
  const api = await startApi(t);
  const { services, signal } = api.context;
  await api.succeed("PUT /mesarch/v1/services", idle("/bob/web"), "bob");
  await api.succeed("PUT /mesarch/v1/services", idle("/shop/web"));
  const endpoint = inquiryEndpoint(() => services);
  const poll = (body) => endpoint.handle({ method: "POST", path: INQUIRY_PATH, body: Buffer.from(JSON.stringify(body)), signal });
  const join = (host) => services.machine.read((state) => reportIngress(state, { id: host, host, httpPort: 80 }));
  const logs = hosts.map((host) => {
    const failures = new FailureLog(7);
    const client = { call: async ({ body }) => ({ body: JSON.parse((await poll(body)).body) }) };
    join(host);
    void answerInquiries({ ingress: { status: () => ({ host, httpPort: 80 }) }, failures, client, clock: systemClock, onError: t.fail }, signal);
    return failures;
  });
  return { ...api, logs, join, poll };
}

function failure(log, fields = {}) {
  const outcome = { status: 500, state: "--", retries: 0, hadNoInstance: false, lostHosts: [] };
  const record = { id: randomUUID(), service: "/bob/web", owner: "bob", startTime: 0, endTime: 0, ...outcome, ...fields };
  log.add(record);
  return record.id;
}

const idsOf = ({ requests }) => requests.map(({ id }) => id);

test("a service's failures come from all ingresses, the newest first, and an ingress that does not answer is named", async (t) => {
  const { succeed, logs, join } = await withIngresses(t, "h1", "h2");
  join("h3");
  const ids = [0, 1, 0].map((index, endTime) => failure(logs[index], { endTime }));
  for (const log of logs) log.countThinned("bob", "/bob/web");
  const view = await succeed("GET /mesarch/v1/errors/bob/web", undefined, "bob");
  t.deepEqual(idsOf(view), ids.toReversed());
  t.like(view, { thinned: 2, silentIngresses: ["h3"], ingresses: ["h1", "h2"].map((host) => ({ host, since: 7 })) });
  t.like(view.requests[1], { ingress: "h2", cause: "the instance responded with 500" });
});

test("an id is no permission: a caller finds only the failures of services that it may view, since their owner has had them", async (t) => {
  const { call, logs } = await withIngresses(t, "h1");
  const [ofBob, ofShop, ofFormerOwner, ofRemoved, ofUnknown] = [
    {},
    { service: "/shop/web", owner: "admin" },
    { owner: "eve" },
    { service: "/bob/gone" },
    { service: undefined, owner: undefined },
  ].map((fields) => failure(logs[0], { clientId: "a/b", ...fields }));
  const found = async (principal, path = "failed-requests?id=a%2Fb") => {
    const view = await call(`GET /mesarch/v1/${path}`, undefined, principal);
    return view.code ?? idsOf(view).sort();
  };
  const results = await Promise.all([
    ...["bob", "eve", "ci", "viewer"].map((principal) => found(principal)),
    ...["bob", "viewer", "eve", "ci"].map((principal) => found(principal, "errors/bob/web")),
  ]);
  const byId = [[ofBob], [], [ofShop], [ofBob, ofShop, ofFormerOwner, ofRemoved, ofUnknown]];
  t.deepEqual(results, [...[...byId, [ofBob], [ofBob]].map((ids) => ids.toSorted()), "not_found", "not_found"]);
});

test("each way to fail has its cause", async (t) => {
  const { succeed, logs } = await withIngresses(t, "h1");
  const cases = [
    [{ state: "SC", hadNoInstance: true }, /no ready instance/],
    [{ state: "sC" }, /no instance accepted/],
    [{ state: "CC" }, /client gave up/],
    [{ state: "sH" }, /no response within/],
    [{ state: "SH" }, /ended without a response/],
    [{ state: "SD", status: 200 }, /broke off/],
    [{ state: "sD", status: 200 }, /stalled/],
    [{ state: "PH" }, /invalid/],
    [{ state: "RC" }, /state RC/],
  ];
  for (const [index, [fields]] of cases.entries()) failure(logs[0], Object.assign({ endTime: -index }, fields));
  const { requests } = await succeed("GET /mesarch/v1/errors/bob/web");
  for (const [index, [, cause]] of cases.entries()) t.regex(requests[index].cause, cause);
});

test("one caller's searches are limited, and leave room for another's", async (t) => {
  const { call, join } = await withIngresses(t);
  join("silent");
  const principals = [...Array.from({ length: MAX_OPEN_PER_CALLER + 1 }, () => "eve"), "bob"];
  const results = await Promise.all(principals.map((principal) => call("GET /mesarch/v1/failed-requests?id=a", undefined, principal)));
  t.deepEqual(
    results.flatMap(({ code }, index) => (code === undefined ? [] : [principals[index], code])),
    ["eve", "exhausted"],
  );
});

test("a malformed answer is refused", async (t) => {
  const { poll } = await withIngresses(t);
  const answer = { questionId: "a", thinned: 0, since: 0, requests: [] };
  for (const answers of [undefined, [{ ...answer, requests: [{ id: "a" }] }], [{ ...answer, since: 1e99 }], Array(9).fill(answer)]) {
    await t.throwsAsync(poll({ host: "h1", answers }), { code: "invalid" });
  }
});
