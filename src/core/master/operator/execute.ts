/** Authorizes and runs an operator command, and responds in the form of the API that it came from. */
import type { RefusalCode } from "../../views/queries.ts";
import { afterwards, withResult } from "../state/in-steps.ts";
import type { MasterState } from "../state/state.ts";
import type { Input } from "../step/input.ts";
import type { Answer } from "../step/output.ts";
import type { Tx } from "../step/tx.ts";
import { type Command, commandDenial, entryOf, fromMesos } from "./command-table.ts";
import { type CommandContext, type Outcome, refuse, type Rejection } from "./command.ts";
import { recorded } from "./recording.ts";

const MESOS_STATUS: { readonly [C in RefusalCode]: number } = { invalid: 400, refused: 403, notFound: 404, conflict: 409, unavailable: 503 };

/** Calls `respond` after the last step of the command. */
export function execute(
  state: MasterState,
  tx: Tx,
  command: Command | Rejection,
  context: CommandContext,
  respond: (tx: Tx, outcome: Outcome) => void,
): void {
  const finish = (next: Tx, resolved: Command | Rejection): void => {
    const outcome = "refused" in resolved ? resolved : run(state, next, resolved, context);
    afterwards(state, next, (last) => respond(last, typeof outcome === "function" ? outcome(last) : outcome));
  };
  const search = "refused" in command ? undefined : entryOf(command.name).resolve?.(command.args, state.tables);
  if (search === undefined) return finish(tx, command);
  withResult(state, tx, search, (next, args) => finish(next, { ...command, args } as Command));
}

function run(state: MasterState, tx: Tx, command: Command, context: CommandContext): Outcome | ((tx: Tx) => Outcome) {
  const denied = commandDenial(state.tables, command, { policy: state.policy, caller: context.caller });
  if (denied !== undefined) return refuse("refused", denied);
  const entry = entryOf(command.name);
  if (state.readOnly !== "" && !entry.writesNothing) return refuse("unavailable", state.readOnly);
  return recorded(state, tx, command, context, () => entry.run(state, tx, command.args, context));
}

/** Handles a command of the Mesos operator API (Mesos 12). */
export function mesosCall(state: MasterState, tx: Tx, { token, caller, call }: Extract<Input, { kind: "mesosOrder" }>): void {
  const command = fromMesos(call, state.tables) ?? refuse("invalid", "", { code: 501, message: "" });
  execute(state, tx, command, { caller, traceparent: undefined }, (last, outcome) =>
    last.send({ kind: "mesosAnswer", token, ...mesosAnswer(outcome) }),
  );
}

function mesosAnswer(outcome: Outcome): Answer {
  return outcome.mesos ?? ("refused" in outcome ? { code: MESOS_STATUS[outcome.refused], message: outcome.message } : { code: 200, message: "" });
}
