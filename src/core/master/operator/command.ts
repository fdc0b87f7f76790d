/** Defines what an operator command consists of. The entries are in `commands/`, and `command-table.ts` collects them. */
import { cleanText } from "../../../util/base/clean-text.ts";
import type { Call as MesosCall, Call_Type as MesosCallType } from "../../../wire/gen/mesos/v1/master/master.ts";
import type { ActionTarget } from "../../authorization/policy.ts";
import type { Action } from "../../authorization/rules.ts";
import type { Caller } from "../../model/access/caller.ts";
import type { Tables } from "../../registry/tables.ts";
import { EMPTY_ID, type OperatorAnswer, type OperatorCall, type QueryName, type Refusal, type RefusalCode } from "../../views/queries.ts";
import type { MasterState } from "../state/state.ts";
import type { Answer } from "../step/output.ts";
import type { Tx } from "../step/tx.ts";

/** Every call of the gRPC service that is not a query is a command. */
export type CommandName = Exclude<OperatorCall["$case"], QueryName>;
export type RequestOf<N extends OperatorCall["$case"]> = Extract<OperatorCall, { readonly $case: N }>["value"];

export type Permission = readonly [Action, ActionTarget?];

/** `mesos` replaces the default response of the Mesos API: 200 for an answer, and a refusal's status and message. */
export type Outcome = ({ readonly answer: OperatorAnswer } | Refusal | { readonly handOver: true }) & { readonly mesos?: Answer | undefined };

export interface CommandContext {
  readonly caller: Caller;
  readonly traceparent: string | undefined;
}

/** `Args` is the form of the command that both APIs translate into. A translation may reject malformed input, before authorization. */
export interface CommandEntry<N extends CommandName, Args extends object = RequestOf<N>> {
  readonly fromGrpc: (request: RequestOf<N>, tables: Tables) => Args | Rejection;
  /** The Mesos calls that mean this command. */
  readonly fromMesos?: { readonly [T in MesosCallType]?: (call: MesosCall, tables: Tables) => Args | Rejection };
  /** Completes the arguments by a search over several steps, before authorization. The tables may change at each yield. */
  readonly resolve?: (args: Args, tables: Tables) => Generator<undefined, Args>;
  /** The caller needs all of these permissions. An empty list denies the command. */
  readonly permissions: ((args: Args, tables: Tables, caller: Caller) => readonly Permission[]) | { readonly leaderOnly: string };
  /** Denies unauthenticated callers even in a cluster that admits them. */
  readonly needsAuthentication?: true;
  /** The command writes nothing, so it also runs while the registry is read-only. */
  readonly writesNothing?: true;
  /**
   * The response is sent when all work that the handler deferred with `inSteps` is done and durable. If the outcome depends on that
   * work, the handler returns a function, which is called in the last step.
   */
  readonly run: (state: MasterState, tx: Tx, args: Args, context: CommandContext) => Outcome | ((tx: Tx) => Outcome);
}

export type Rejection = Refusal & { readonly mesos?: Answer | undefined };

export function done(message: string, mesos?: Answer): Outcome {
  return { answer: { $case: "done", value: { message } }, mesos };
}

export function refuse(refused: RefusalCode, message: string, mesos?: Answer): Rejection {
  return { refused, message, mesos };
}

/** Rejects an id, or a prefix of one, that identifies nothing. */
export function unknownId(what: string, id: string, mesos?: Answer): Rejection {
  return cleanText(id) === "" ? refuse("invalid", EMPTY_ID, mesos) : refuse("notFound", `'${id}' matches no ${what}, or more than one`, mesos);
}

export function badRequest(message: string): Answer {
  return { code: 400, message };
}
