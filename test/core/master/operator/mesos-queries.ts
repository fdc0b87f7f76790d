/** Runs queries of the Mesos operator API against a scenario's leader. */
import type { ListOf, ClusterQuery, Row } from "../../../../src/core/views/mesos/queries.ts";
import { responseOf } from "../../../../src/api/master/mesos-responses.ts";
import { ANONYMOUS, type Caller } from "../../../../src/core/model/access/caller.ts";
import { MesosSubscriber } from "../../../support/mesos-subscriber.ts";
import type { Scenario } from "../kit/scenario.ts";

/** Returns all rows of the response, and calls `between` between its parts. */
export function queryLeader(s: Scenario, query: ClusterQuery, between: () => void = () => {}, caller: Caller = ANONYMOUS): Row[] {
  const token = s.token();
  const rows: Row[] = [];
  let input: Parameters<Scenario["step"]>[0] = { kind: "rowsWanted", token, caller, question: query };
  for (;;) {
    const part = s.step(input).find((output) => output.kind === "rows")!;
    rows.push(...part.rows);
    if (part.isAll) return rows;
    between();
    input = { kind: "rowsTaken", token, isEnough: false };
  }
}

export function list<L extends keyof ListOf>(rows: readonly Row[], name: L): ListOf[L][] {
  return rows.filter((row) => row.list === name).map(({ value }) => value as ListOf[L]);
}

/** Returns a new subscriber that has received the current snapshot. */
export function newSubscriber(s: Scenario): MesosSubscriber {
  const subscriber = new MesosSubscriber();
  subscriber.snapshot(responseOf("state", queryLeader(s, { about: "snapshot" })).getState!);
  return subscriber;
}
