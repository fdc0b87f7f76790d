import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";
import test from "ava";
import { ChannelWideError } from "../../../../../../src/frameworks/services/features/notifications/channels/delivery-errors.ts";
import { runHeartbeats } from "../../../../../../src/frameworks/services/features/notifications/channels/heartbeat.ts";
import { chatText } from "../../../../../../src/frameworks/services/features/notifications/channels/message-text.ts";
import { greetingName } from "../../../../../../src/frameworks/services/features/notifications/channels/send-mail.ts";
import { StoredChannels } from "../../../../../../src/frameworks/services/features/notifications/channels/stored-channels.ts";
import { MemoryStore } from "../../../../../../src/sdk/index.ts";
import { eventually } from "../../../../../support/time/eventually.ts";
import { HttpProxy, withProxyVariables } from "../../../../../support/fakes/http-proxy.ts";
import { ManualClock } from "../../../../../support/time/manual-clock.ts";
import { selfSigned } from "../../../../../support/self-signed.ts";
import { webhookServer } from "../../../../../support/fakes/webhook-server.ts";
import { startApi } from "../../../api/in-process.ts";
import { smtpServer } from "./smtp-server.ts";

const PATH = "/mesarch/v1/channels";
const TOKEN = "Zq81hidden7Token";
const PROBLEM = {
  id: "n1",
  time: "2026-01-02T03:04:05.000Z",
  cluster: "c1",
  event: "problem",
  title: "Host b is lost",
  items: [{ kind: "service", subject: "/shop/db", message: "no instance is ready" }],
};

const directory = await mkdtemp(join(tmpdir(), "mesarch-channels-"));
const [cert, key] = (await selfSigned(directory)).map(String);
await rm(directory, { recursive: true });

async function start(t, store = new MemoryStore()) {
  const { call, succeed, context } = await startApi(t);
  const [clock, ending, logged] = [new ManualClock(), new AbortController(), []];
  t.teardown(() => ending.abort());
  const term = { store, signal: ending.signal };
  const log = { warn: (...line) => logged.push(line) };
  const channels = await StoredChannels.load(term, { log, clock, clusterId: async () => "c1", isEtcdFull: async () => false });
  context.channels = channels;
  const add = async (name: string, channel: object) => (await succeed(`PUT ${PATH}/${name}`, channel)).change;
  const failure = async (channel: object) => {
    await add("failing", channel);
    return t.throwsAsync(channels.deliver("failing", PROBLEM));
  };
  return { call, add, failure, channels, clock, term, store, logged, endTerm: () => ending.abort() };
}

test("a webhook receives the notification as JSON, a chat receives text, and a heartbeat URL is no recipient", async (t) => {
  await using hook = await webhookServer();
  const { add, channels } = await start(t);
  await add("ops", { kind: "webhook", url: `${hook.url}/json?key=1` });
  await add("chat", { kind: "slack", url: `${hook.url}/chat` });
  await add("alive", { kind: "heartbeat", url: `${hook.url}/ping` });
  for (const name of channels.names()) await channels.deliver(name, PROBLEM);
  t.deepEqual(
    hook.requests.map(({ method, path, headers, body }) => [method, path, headers["content-type"], body]),
    [
      ["POST", "/chat", "application/json", { text: "Host b is lost\n• `service /shop/db: no instance is ready`\nmesarch cluster `c1`" }],
      ["POST", "/json?key=1", "application/json", PROBLEM],
    ],
  );
  t.is(hook.requests[1].headers["content-length"], String(JSON.stringify(PROBLEM).length));
});

test("a tenant's text cannot mention anyone or form a link in a chat, and a long message is cut", (t) => {
  const text = "<!channel> @all <@U1> &#64;here `\n[pay](https://a.example) <https://b.example|x> www.c.example mailto:x #general ~town";
  const chat = chatText({ ...PROBLEM, title: text, items: [{ kind: "job", subject: text, message: text }] });
  t.notRegex(chat, /[<>]|@\w|&#|\]\(|:\/\/|\.example|mailto:x|[#~][a-z]/);
  t.deepEqual(
    chat.split("\n").map((line) => line.split("`").length - 1),
    [0, 2, 2],
  );
  const long = chatText({ ...PROBLEM, items: Array(100).fill({ kind: "job", subject: "j", message: "@".repeat(5_000) }) });
  t.true(long.length <= 2_000);
  t.regex(long, /^and 97 more$/m);
});

test("the commands of a remedy stay unchanged in a chat, even after a long cause, unless they could mention or link", (t) => {
  const lineOf = (message) => chatText({ ...PROBLEM, items: [{ kind: "job", subject: "j", message }] }).split("\n")[1];
  const commands = " Run `mesarch service status /example.org/web` or `mesarch data recover /db --host h1.example.org`";
  t.true(lineOf(`${"x".repeat(600)}.${commands}`).endsWith(`…\`${commands}`));
  for (const message of ["Run `mesarch a.example`. See its log.", "Run `mesarch @all`", "Run `mesarch https://a.example`"]) {
    t.notRegex(lineOf(message), /a\.example|@all/);
  }
});

test("a rate limit's X-RateLimit-Reset-After goes before a Retry-After in milliseconds", async (t) => {
  await using hook = await webhookServer();
  hook.respond = (response) => response.writeHead(429, { "retry-after": "1500", "x-ratelimit-reset-after": "1.5" }).end();
  t.is((await (await start(t)).failure({ kind: "slack", url: hook.url })).retryAfterMs, 1_500);
});

test("channels and their results survive a takeover as secrets, and adding one again changes nothing", async (t) => {
  await using hook = await webhookServer();
  const first = await start(t);
  const channel = { kind: "webhook", url: `${hook.url}/${TOKEN}` };
  t.is(await first.add("ops", { ...channel, url: hook.url }), "added");
  t.is(await first.add("ops", channel), "replaced");
  await first.add("old", channel);
  t.like(await first.call(`POST ${PATH}/ops/test`), { lastDelivery: { failures: 0 } });
  t.like(hook.requests[0].body, { event: "test", cluster: "c1", items: [] });
  await first.call(`DELETE ${PATH}/old`);
  first.endTerm();
  await t.throwsAsync(first.channels.deliver("ops", PROBLEM), { code: "unavailable" });

  const { add, call, store } = await start(t, first.store);
  t.is(await add("ops", channel), "unchanged");
  const lastDelivery = { time: "1970-01-01T00:00:00.000Z", failures: 0 };
  t.deepEqual(await call(`GET ${PATH}`), [{ name: "ops", kind: "webhook", address: `${hook.url}/…`, lastDelivery }]);
  t.like((await store.list()).entries, [{ key: "channel/ops", secret: true }]);
  t.is((await call(`DELETE ${PATH}/old`)).code, "not_found");
});

test("only admins may list, add, test or remove channels", async (t) => {
  await using hook = await webhookServer();
  const { add, call, channels } = await start(t);
  const channel = { kind: "webhook", url: hook.url };
  await add("ops", channel);
  for (const principal of ["tenant", "viewer", "operator", "ci"]) {
    for (const route of [`GET ${PATH}`, `PUT ${PATH}/new`, `POST ${PATH}/ops/test`, `DELETE ${PATH}/ops`, `DELETE ${PATH}/none`])
      t.is((await call(route, channel, principal)).code, "refused", `${principal}: ${route}`);
  }
  t.deepEqual([channels.names(), hook.requests], [["ops"], []]);
});

test("invalid channels are refused without quoting their URL, and concurrent requests cannot exceed the limit", async (t) => {
  const { call, channels } = await start(t);
  const mail = { kind: "mail", to: "ops@a.test" };
  const cases = [
    [{ kind: "webhook", url: `localhost/${TOKEN}` }, /not an HTTP or HTTPS URL/],
    [{ kind: "webhook", url: `https://localhost/${TOKEN}\nhttps://localhost/` }, /not an HTTP or HTTPS URL/],
    [{ kind: "webhook", url: `http://ann:${TOKEN}@localhost/` }, /never sent without TLS/],
    [{ kind: "slack", url: "https://localhost/", ca: TOKEN }, /no valid certificate/],
    [{ ...mail, url: `smtp+plain://ann:${TOKEN}@localhost` }, /never sent without TLS/],
    [{ ...mail, url: "smtp://ann@localhost" }, /no password/],
    [{ ...mail, url: `smtp://ann:${TOKEN}@localhost?requireTLS=false` }, /a path or a query/],
    [{ ...mail, url: "smtp://localhost", to: "a@a.test\r\nBcc: b@a.test" }, /recipient is not one mail address/],
  ];
  for (const [channel, message] of cases) {
    const result = await call(`PUT ${PATH}/x`, channel);
    t.regex(result.message, message);
    t.false(JSON.stringify(result).includes(TOKEN));
  }
  const results = await Promise.all(Array.from({ length: 20 }, (_, i) => call(`PUT ${PATH}/c${i}`, { kind: "webhook", url: "http://localhost/" })));
  t.deepEqual([channels.names().length, results.filter(({ code }) => code === "exhausted").length], [16, 4]);
});

test("a channel that keeps failing is a warning for admins until it works, and no output has its URL", async (t) => {
  await using hook = await webhookServer();
  const { add, call, channels, logged } = await start(t);
  const warnings = async (principal?: string) => (await call("GET /mesarch/v1/health", undefined, principal)).warnings;
  await add("ops", { kind: "webhook", url: `${hook.url}/${TOKEN}?key=${TOKEN}x` });
  hook.respond = (response, { url }) => response.writeHead(404).end(`no route ${url}`);
  const errors = [];
  for (let i = 0; i < 3; i++) {
    t.is(await warnings(), undefined);
    errors.push(await t.throwsAsync(channels.deliver("ops", PROBLEM), { code: "refused", message: /status 404: no route \/…\?key=…$/ }));
  }
  t.regex((await warnings())[0], /^notification channel ops keeps failing: .* status 404/);
  t.is(await warnings("viewer"), undefined);
  t.is(logged.length, 1);
  t.false(JSON.stringify([logged, errors, await warnings(), await call(`GET ${PATH}`)]).includes(TOKEN));
  hook.respond = (response) => response.writeHead(204).end();
  await channels.deliver("ops", PROBLEM);
  t.is(await warnings(), undefined);
});

test("a delivery follows no redirect, does not read an endless response, and has a time limit", async (t) => {
  await using hook = await webhookServer();
  const { failure, clock } = await start(t);
  const channel = { kind: "webhook", url: hook.url };
  hook.respond = (response) => response.writeHead(307, { location: "/other" }).end();
  t.regex((await failure(channel)).remedy, /Redirects are not followed/);
  hook.respond = (response) => response.writeHead(500).write("x".repeat(10_000));
  t.regex((await failure(channel)).message, /status 500$/);
  hook.respond = () => clock.advance(30_000);
  t.is((await failure(channel)).code, "timed_out");
  t.is(hook.requests.length, 3);
});

test("an HTTPS webhook needs a trusted certificate, and gets the URL's login", async (t) => {
  await using hook = await webhookServer({ cert, key });
  const { add, failure, channels, store } = await start(t);
  const url = hook.url.replace("//", "//ann:p%40ss@");
  t.regex((await failure({ kind: "webhook", url })).remedy, /--ca/);
  await add("ops", { kind: "webhook", url, ca: key + cert });
  await channels.deliver("ops", PROBLEM);
  t.deepEqual(
    hook.requests.map(({ headers }) => headers.authorization),
    [`Basic ${btoa("ann:p@ss")}`],
  );
  t.notRegex(Buffer.from((await store.get("channel/ops")).value).toString(), /PRIVATE KEY/);
});

test.serial("a webhook is called through the configured proxy", async (t) => {
  await using hook = await webhookServer();
  await using proxy = await HttpProxy.start();
  using _ = withProxyVariables({ http_proxy: proxy.address });
  const { add, channels } = await start(t);
  await add("ops", { kind: "webhook", url: `http://hooks.localhost:${hook.port}/x` });
  await channels.deliver("ops", PROBLEM);
  t.deepEqual(proxy.requests, [`POST http://hooks.localhost:${hook.port}/x`]);
});

for (const [mode, scheme] of Object.entries({ starttls: "smtp", implicit: "smtps" })) {
  test(`${scheme}:// sends the login and the mail only to a server that it has verified`, async (t) => {
    await using server = await smtpServer(mode, { cert, key });
    const { add, failure, channels } = await start(t);
    const channel = { kind: "mail", to: "ops@a.test", url: `${scheme}://bot%40a.test:p%2Fss@${server.host}` };
    t.regex((await failure(channel)).message, /certificate that is not trusted/);
    await add("mail", { ...channel, ca: cert });
    await channels.deliver("mail", { ...PROBLEM, title: "Host b is lost\r\nBcc: x@a.test" });
    t.deepEqual(
      server.commands.filter(({ line }) => !/^(EHLO|STARTTLS)/.test(line)),
      [`AUTH PLAIN ${btoa("\0bot@a.test\0p/ss")}`, "MAIL FROM:<bot@a.test>", "RCPT TO:<ops@a.test>", "DATA"].map((line) => ({
        line,
        isSecure: true,
      })),
    );
    t.regex(server.mails[0], /^Subject: \[mesarch\] Host b is lost Bcc: x@a.test$/m);
    t.regex(server.mails[0], /^- service \/shop\/db: no instance is ready$/m);
  });
}

test("a mail server without STARTTLS gets no password, and mail only by smtp+plain://", async (t) => {
  await using server = await smtpServer("plain");
  const { add, failure, channels } = await start(t);
  const channel = { kind: "mail", to: "ops@a.test" };
  t.regex((await failure({ ...channel, url: `smtp://ann:${TOKEN}@${server.host}` })).message, /does not offer STARTTLS/);
  t.regex((await failure({ ...channel, url: `smtps://ann:${TOKEN}@${server.host}` })).remedy, /STARTTLS needs smtp:/);
  t.deepEqual(
    server.commands.filter(({ line }) => /^(AUTH|MAIL)/.test(line)),
    [],
  );
  await add("relay", { ...channel, url: `smtp+plain://${server.host}` });
  await channels.deliver("relay", PROBLEM);
  await channels.deliver("relay", PROBLEM);
  const ids = server.mails.map((mail) => /^Message-ID: (.*)$/m.exec(mail)[1]);
  t.deepEqual(ids, [ids[0], ids[0]]);
});

test("a rejected login is named without the password, and a silent mail server times out", async (t) => {
  await using server = await smtpServer("starttls", { cert, key }, { AUTH: `535 wrong: ${TOKEN} ${btoa(`\0ann\0${TOKEN}`)}` });
  const { failure, clock } = await start(t);
  const channel = { kind: "mail", to: "ops@a.test", ca: cert };
  t.is((await failure({ ...channel, url: `smtp://ann:${TOKEN}@${server.host}` })).message, `${server.host} rejected the login: 535 wrong: … …`);

  await using silent = await smtpServer("plain", undefined, { EHLO: "250-unfinished" });
  const pending = failure({ ...channel, url: `smtp://${silent.host}` });
  await eventually("the greeting", () => silent.commands.length > 0);
  clock.advance(600_000);
  t.is((await pending).code, "timed_out");
});

test("a mail server may take minutes to confirm a mail, but not to begin its greeting", async (t) => {
  const { add, failure, channels, clock } = await start(t);
  await using slow = await smtpServer("plain", undefined, { ".": () => nextTurn(clock.advance(590_000)).then(() => "250 queued") });
  await add("mail", { kind: "mail", to: "ops@a.test", url: `smtp+plain://${slow.host}` });
  await channels.deliver("mail", PROBLEM);
  t.is(slow.mails.length, 1);

  await using silent = await webhookServer();
  const pending = failure({ kind: "mail", to: "ops@a.test", url: `smtp://127.0.0.1:${silent.port}` });
  await eventually("the limit of the greeting", () => clock.nextDue() === clock.now() + 60_000);
  clock.advance(60_000);
  t.regex((await pending).remedy, /Port 465 needs smtps/);
});

test("the greeting has a name with a dot, which is never that of the loopback interface", async (t) => {
  const cases = [
    ["a.shop.test", "bot@from.test", "a.shop.test"],
    ["a", "bot@from.test", "from.test"],
    ["localhost.localdomain", "bot@from.test", "from.test"],
    ["127.0.0.1", "root@localhost", "to.test"],
  ];
  for (const [host, from, name] of cases) t.is(greetingName(host, { from, to: "ops@to.test" }), name);
  await using server = await smtpServer("plain");
  const { add, channels } = await start(t);
  await add("mail", { kind: "mail", to: "ops@a.test", url: `smtp+plain://${server.host}` });
  await channels.deliver("mail", PROBLEM);
  t.regex(server.commands[0].line, /^EHLO [\w-]+\.[\w.-]+$/);
});

test("27.5 a mail server's refusal may concern the message only after the data", async (t) => {
  const { failure } = await start(t);
  for (const [replies, isChannelWide] of [
    [{ ".": () => "554 spam" }, false],
    [{ RCPT: "550 unknown" }, true],
  ]) {
    await using server = await smtpServer("plain", undefined, replies);
    const error = await failure({ kind: "mail", to: "ops@a.test", url: `smtp+plain://${server.host}` });
    t.deepEqual([error.code, error instanceof ChannelWideError], ["refused", isChannelWide]);
  }
});

test("27.5 a refused notification is a warning for a day, whatever succeeds afterwards", async (t) => {
  await using hook = await webhookServer();
  const first = await start(t);
  await first.add("ops", { kind: "webhook", url: hook.url });
  first.channels.noteRefusal("ops", PROBLEM, new Error("554 spam"));
  t.like(await first.call(`POST ${PATH}/ops/test`), { lastDelivery: { failures: 0 }, lastRefusal: { title: PROBLEM.title } });
  await first.add("other", { kind: "webhook", url: hook.url });
  const { channels, clock } = await start(t, first.store);
  clock.advance(24 * 3_600_000 - 1);
  t.regex(channels.warnings().join(), /^notification channel ops did not accept "Host b is lost" at 1970.*: 554 spam/);
  clock.advance(1);
  t.deepEqual(channels.warnings(), []);
});

for (const [headers, pauseMs] of [
  [{ "retry-after": "60" }, 60_000],
  [{ "retry-after": "Fri, 01 Jan 2027 00:02:00 GMT", date: "Fri, 01 Jan 2027 00:00:00 GMT" }, 120_000],
  [{ "retry-after": "9".repeat(400) }, 3_600_000],
]) {
  test(`Retry-After pauses notifications and heartbeats for ${pauseMs} ms, also in the next term`, async (t) => {
    await using hook = await webhookServer();
    hook.respond = (response) => response.writeHead(503, headers).end();
    const first = await start(t);
    await first.add("alive", { kind: "heartbeat", url: hook.url });
    await first.channels.sendHeartbeats();
    t.is((await first.failure({ kind: "webhook", url: hook.url })).retryAfterMs, pauseMs);
    await first.add("other", { kind: "webhook", url: hook.url });
    hook.respond = (response) => response.end();
    const { channels, clock } = await start(t, first.store);
    const sendBoth = () => channels.sendHeartbeats().then(() => channels.deliver("failing", PROBLEM));
    clock.advance(pauseMs - 1);
    t.is((await t.throwsAsync(sendBoth)).retryAfterMs, 1);
    t.is(hook.requests.length, 2);
    clock.advance(1);
    await sendBoth();
    t.is(hook.requests.length, 4);
  });
}

test("a test shows the server's short reply, and fails for a heartbeat that its monitor does not know", async (t) => {
  await using hook = await webhookServer();
  const { add, call } = await start(t);
  await add("alive", { kind: "heartbeat", url: `${hook.url}/${TOKEN}` });
  hook.respond = (response) => response.end(`ignored ${TOKEN}`);
  t.like(await call(`POST ${PATH}/alive/test`), { lastDelivery: { failures: 0, reply: "ignored …" } });
  hook.respond = (response) => response.end("OK (not found)");
  t.regex((await call(`POST ${PATH}/alive/test`)).lastDelivery.error, /status 200: OK \(not found\)$/);
});

test("the heartbeat URL is called every minute, but only while the store answers", async (t) => {
  await using hook = await webhookServer();
  const { add, channels, clock, term, store, endTerm } = await start(t);
  await add("alive", { kind: "heartbeat", url: `${hook.url}/ping` });
  await add("ops", { kind: "webhook", url: `${hook.url}/ops` });
  const running = runHeartbeats(term, channels, clock);
  const beatAt = (time: number) =>
    eventually("a heartbeat", () => Date.parse(channels.list()[0].lastDelivery?.time) === time && clock.nextDue() > time + 10_000);
  clock.advance(10_000);
  await beatAt(10_000);
  const { version } = await store.get("channel/alive");
  clock.advance(60_000);
  await beatAt(70_000);
  t.is((await store.get("channel/alive")).version, version);

  const outage = Promise.withResolvers();
  store.get = () => outage.promise;
  for (let minute = 0; minute < 5; minute++) await nextTurn(clock.advance(60_000));
  t.is(clock.nextDue(), undefined);
  outage.resolve();
  await beatAt(370_000);
  t.deepEqual(
    hook.requests.map(({ method, path }) => `${method} ${path}`),
    Array(3).fill("GET /ping"),
  );
  endTerm();
  await running;
});
