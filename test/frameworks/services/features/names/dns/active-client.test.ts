import test from "ava";
import { ActiveClient } from "../../../../../../src/frameworks/services/features/names/dns/active-client.ts";
import { abortable } from "../../../../../../src/util/async/abort.ts";

const lost = { call: ({ signal }) => abortable(new Promise(() => {}), signal) };

test("a request to a lost instance is repeated with its successor immediately after the takeover", async (t) => {
  const masters = {};
  const successor = (finder) => ({ call: async ({ path }) => ({ body: (await finder.findFramework()).url + path }) });
  const active = new ActiveClient(masters, (finder) => (finder === masters ? lost : successor(finder)));
  const pending = active.get("/pending");
  active.followTakeover("http://b", "");
  t.deepEqual([await pending, await active.get("/later")], ["http://b/pending", "http://b/later"]);
});
