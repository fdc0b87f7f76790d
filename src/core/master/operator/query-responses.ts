/** Streams long responses to operators. Each part is produced on demand, in its own step (13.9). */
import { contentSize } from "../../../util/base/content-size.ts";
import { MAX_DECODED_BYTES } from "../../registry/tables/tasks.ts";
import { runQuery, type Row } from "../../views/mesos/queries.ts";
import { visible } from "../../views/mesos/visible.ts";
import { viewFilterFor } from "../../views/view-filter.ts";
import type { Input, Token } from "../step/input.ts";
import type { MasterState } from "../state/state.ts";
import type { Tx } from "../step/tx.ts";

/** ROWS, BYTES and MAX_SCANNED limit one part to a few milliseconds of work, including its encoding. */
const ROWS = 250;
/** The first part is smaller, because its step also takes the snapshot of all rows. */
const FIRST_ROWS = 50;
const BYTES = 128 * 1024;
const MAX_SCANNED = 1_000;

export function begin(state: MasterState, tx: Tx, { token, caller, question }: Extract<Input, { kind: "rowsWanted" }>): void {
  const filter = viewFilterFor(state.tables, state.policy, caller);
  state.answers.set(token, visible(runQuery(state.tables, state, question, filter), filter));
  sendNextPart(state, tx, token, FIRST_ROWS);
}

export function continueResponse(state: MasterState, tx: Tx, { token, isEnough }: Extract<Input, { kind: "rowsTaken" }>): void {
  if (isEnough) state.answers.delete(token);
  else sendNextPart(state, tx, token, ROWS);
}

function sendNextPart(state: MasterState, tx: Tx, token: Token, maxRows: number): void {
  const answer = state.answers.get(token);
  if (answer === undefined) return;
  const rows: Row[] = [];
  let bytes = 0;
  const { tasks } = state.tables;
  // A task that is hidden from the caller adds no row and no bytes, but may have to be decrypted (4.7).
  const decodedLimit = tasks.decodedBytes + MAX_DECODED_BYTES;
  for (let scanned = 0; scanned < MAX_SCANNED && rows.length < maxRows && bytes < BYTES && tasks.decodedBytes < decodedLimit; scanned++) {
    const { done, value } = answer.next();
    if (done === true) {
      state.answers.delete(token);
      return tx.send({ kind: "rows", token, rows, isAll: true });
    }
    if (value === undefined) continue;
    rows.push(value);
    bytes += contentSize(value.value);
  }
  tx.send({ kind: "rows", token, rows, isAll: false });
}
