import { once } from "node:events";
import test from "ava";
import { followRoutingTable } from "../../../src/frameworks/routing/follower.ts";

const page = (feed: string, revision: number, key: string, isComplete: boolean) => () => ({
  startsSnapshot: revision === 1,
  entries: [
    { kind: "challenges", key, value: "x" },
    { kind: "future", key },
  ],
  position: { feed, revision, snapshotRevision: 0 },
  isComplete,
});

/** Answers each request with the next response, and stops after the last one. */
async function follow(responses, options: object = {}) {
  const stop = new AbortController();
  const [requests, tables, errors] = [[], [], []];
  const call = async ({ path, signal }) => {
    requests.push(JSON.parse(new URL(path, "http://localhost").searchParams.get("request")));
    if (responses.length === 0) stop.abort();
    const body = await responses.shift()?.(signal);
    signal.throwIfAborted();
    return { body };
  };
  await followRoutingTable({
    client: { call },
    apply: async (table) => void tables.push(table),
    status: () => ({ host: "a" }),
    onError: (error) => errors.push(error),
    signal: stop.signal,
    ...options,
  });
  return { requests, errors, tables: tables.map(({ challenges }) => [...challenges.keys()]) };
}

test("only complete tables are applied, also if a takeover interrupts a snapshot", async (t) => {
  const { tables, requests } = await follow([page("1", 1, "a", true), page("2", 1, "b", false), page("3", 1, "c", false), page("3", 2, "d", true)]);
  t.deepEqual(tables, [["a"], ["c", "d"]]);
  t.deepEqual(
    requests.map(({ applied }) => applied?.feed),
    [undefined, "1", "1", "1", "3"],
  );
});

test("a table that could not be applied is not reported, and is applied again", async (t) => {
  let attempts = 0;
  const apply = async () => {
    if (++attempts === 1) throw new Error("the reload failed");
  };
  const { requests, errors } = await follow([page("1", 1, "a", true), page("1", 1, "a", true)], { apply });
  t.deepEqual(
    requests.map(({ applied }) => applied?.revision),
    [undefined, undefined, 1],
  );
  t.is(errors.length, 1);
});

test("a change of the status interrupts the poll", async (t) => {
  let draining = ["a"];
  const hang = (signal) => {
    draining = [];
    return once(signal, "abort");
  };
  const { requests, errors } = await follow([hang], { status: () => ({ host: "a", draining }) });
  t.deepEqual(
    requests.map((each) => each.draining),
    [["a"], []],
  );
  t.deepEqual(errors, []);
});
