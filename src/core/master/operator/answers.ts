/** Long answers to operators: each part comes from a step of its own, when it is asked for (13.9). */
import { contentSize } from "../../../base/content-size.ts";
import { answerTo, type Row } from "../../views/mesos/questions.ts";
import { visible } from "../../views/mesos/visible.ts";
import { sightOf } from "../../views/sight.ts";
import type { Input, Token } from "../step/input.ts";
import type { MasterState } from "../state/state.ts";
import type { Tx } from "../step/tx.ts";

/** Rows of one part, their bytes, and what may be looked at for it: some milliseconds' worth, also to whoever encodes them. */
const ROWS = 250;
/** Of the first part: its step also takes the references to all rows there are. */
const FIRST_ROWS = 50;
const BYTES = 128 * 1024;
const LOOKS = 1_000;

export function begin(state: MasterState, tx: Tx, { token, caller, question }: Extract<Input, { kind: "rowsWanted" }>): void {
  const sight = sightOf(state.tables, state.policy, caller);
  state.answers.set(token, visible(answerTo(state.tables, state, question, sight), sight));
  sayNext(state, tx, token, FIRST_ROWS);
}

export function goOn(state: MasterState, tx: Tx, { token, isEnough }: Extract<Input, { kind: "rowsTaken" }>): void {
  if (isEnough) state.answers.delete(token);
  else sayNext(state, tx, token, ROWS);
}

function sayNext(state: MasterState, tx: Tx, token: Token, most: number): void {
  const answer = state.answers.get(token);
  if (answer === undefined) return;
  const rows: Row[] = [];
  let bytes = 0;
  for (let looks = 0; looks < LOOKS && rows.length < most && bytes < BYTES; looks++) {
    const { done, value } = answer.next();
    if (done === true) {
      state.answers.delete(token);
      return tx.say({ kind: "rows", token, rows, isAll: true });
    }
    if (value === undefined) continue;
    rows.push(value);
    bytes += contentSize(value.value);
  }
  tx.say({ kind: "rows", token, rows, isAll: false });
}
