/** Token verification has a share for each caller (13.17). */
import test from "ava";
import { systemClock } from "../../src/util/async/clock.ts";
import type { MesarchError } from "../../src/util/base/errors.ts";
import { authentication, type ReadToken } from "../../src/security/authentication.ts";
import { pools } from "../../src/core/model/bounds/pools.ts";

test("13.17 invalid tokens from one address delay neither other addresses nor a token that was valid before", async (t) => {
  const slow = Promise.withResolvers<undefined>();
  let [now, started] = [0, 0];
  const read: ReadToken = async (token) => {
    if (!token.startsWith("invalid")) return { kind: "framework", principal: token, isGuest: true };
    started += 1;
    return slow.promise;
  };
  const callerOf = authentication({ isRequired: true, tokens: [read], clock: Object.create(systemClock, { now: { value: () => now } }) });
  const present = async (token: string, peer: string): Promise<string> => {
    try {
      return (await callerOf({ certificate: undefined, distrust: undefined, authorization: `Bearer ${token}`, peer })).principal;
    } catch (error) {
      return (error as MesarchError).code;
    }
  };
  t.is(await present("known", "10.0.0.1:1"), "known");
  const share = pools.tokenChecksPerConsumer + pools.waitingTokensPerConsumer;
  const flood = Array.from({ length: share }, (_, index) => present(`invalid${index}`, `10.0.0.1:${index}`));
  t.is(started, pools.tokenChecksPerConsumer);
  t.is(await present("invalid", "10.0.0.1:1"), "exhausted");
  now += 60_000;
  t.is(await present("known", "10.0.0.1:1"), "known");
  t.is(await present("new", "10.0.0.2:1"), "new");
  slow.resolve(undefined);
  t.deepEqual(new Set(await Promise.all(flood)), new Set(["unauthenticated"]));
  t.is(await present("later", "10.0.0.1:1"), "later");
});
