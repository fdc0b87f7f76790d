/** Tests the substitutes for a notification that a channel does not accept. */
import test from "ava";
import { ChannelWideError } from "../../../../../../src/frameworks/services/features/notifications/channels/delivery-errors.ts";
import { MesarchError } from "../../../../../../src/sdk/index.ts";
import { host, problem, Rig } from "./rig.ts";

const WEB = "service /web fails";
const TITLE_ONLY = `${WEB} (this channel did not accept the details)`;
const NOTICE = "This channel did not accept a notification. Run mesarch status";

/** A service fails, and a host is lost a little later. The channel throws what `errorFor` returns for the JSON of a notification. */
async function start(t, errorFor) {
  const rig = new Rig(t);
  rig.filter = (notification) => {
    const error = errorFor(JSON.stringify(notification), rig);
    if (error) throw error;
  };
  rig.problems = [problem("service", "/web", { graceMs: 0 })];
  await rig.run(1);
  rig.problems.push(host("b"));
  return rig;
}

for (const [code, text, seconds, substitute] of [
  ["refused", "broken", 25, TITLE_ONLY],
  ["refused", "/web", 25, NOTICE],
  ["unavailable", "broken", 75, TITLE_ONLY],
  ["timed_out", "/web", 75, NOTICE],
]) {
  test(`27.5 a notification with "${text}" that always ends as ${code} is replaced, and the next one follows`, async (t) => {
    const rig = await start(t, (json) => json.includes(text) && new MesarchError(code, "no"));
    t.deepEqual(await rig.titles(seconds), [substitute, "Host b is lost"]);
    rig.takeOver();
    t.deepEqual(await rig.titles(600), []);
    t.deepEqual(rig.refused, [WEB]);
  });
}

test("27.5 a channel that refuses everything loses nothing", async (t) => {
  const rig = await start(t, (_json, { clock }) => clock.now() < 3_600_000 && new MesarchError("refused", "wrong token"));
  t.deepEqual(await rig.titles(4_000), [WEB, "Host b is lost"]);
  t.deepEqual(rig.refused, []);
});

test("27.5 a channel that recovers just before a substitute gets the whole notification too", async (t) => {
  let attempts = 0;
  const rig = await start(t, () => ++attempts <= 3 && new MesarchError("refused", "wrong token"));
  t.deepEqual(await rig.titles(60), [TITLE_ONLY, WEB, "Host b is lost"]);
  t.deepEqual(rig.refused, []);
});

test("27.5 a rate limit after a substitute only delays the notification", async (t) => {
  const [down, limit] = [new MesarchError("unavailable", "503"), new ChannelWideError("unavailable", "429", { remedy: "" })];
  const errors = [...Array(6).fill(down), undefined, limit, limit];
  const rig = await start(t, () => errors.shift());
  t.deepEqual(await rig.titles(600), [TITLE_ONLY, WEB, "Host b is lost"]);
  t.deepEqual(rig.refused, []);
});

test("27.5 a rate limit gets its pause, and no substitute", async (t) => {
  const times = [];
  const limit = new ChannelWideError("unavailable", "429", { remedy: "", retryAfterMs: 200_000 });
  const rig = await start(t, (_json, { clock }) => times.push(clock.now()) <= 7 && limit);
  t.deepEqual(await rig.titles(1_500), [WEB, "Host b is lost"]);
  t.deepEqual(
    times.slice(1, 8).map((time, index) => time - times[index]),
    Array(7).fill(200_000),
  );
});
