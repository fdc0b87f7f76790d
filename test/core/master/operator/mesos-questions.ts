/** Asks a scenario's leader the questions of Mesos' operator API. */
import type { ListOf, Question, Row } from "../../../../src/core/views/mesos/questions.ts";
import { responseOf } from "../../../../src/api/mesos-responses.ts";
import { ANONYMOUS, type Caller } from "../../../../src/model/caller.ts";
import { MesosSubscriber } from "../../../support/mesos-subscriber.ts";
import type { Scenario } from "../kit/scenario.ts";

/** All rows, with `between` called between any two parts. */
export function ask(s: Scenario, question: Question, between: () => void = () => {}, caller: Caller = ANONYMOUS): Row[] {
  const token = s.token();
  const rows: Row[] = [];
  let input: Parameters<Scenario["step"]>[0] = { kind: "rowsWanted", token, caller, question };
  for (;;) {
    const said = s.step(input).find((word) => word.kind === "rows")!;
    rows.push(...said.rows);
    if (said.isAll) return rows;
    between();
    input = { kind: "rowsTaken", token, isEnough: false };
  }
}

export function list<L extends keyof ListOf>(rows: readonly Row[], name: L): ListOf[L][] {
  return rows.filter((row) => row.list === name).map(({ value }) => value as ListOf[L]);
}

/** What somebody knows who subscribes now. */
export function newcomer(s: Scenario): MesosSubscriber {
  const subscriber = new MesosSubscriber();
  subscriber.snapshot(responseOf("state", ask(s, { about: "snapshot" })).getState!);
  return subscriber;
}
