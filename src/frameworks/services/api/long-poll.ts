/** Answers the long polls of agents and ingresses. */
import { type ApiRequest, MesarchError } from "../../../sdk/index.ts";
import { Field, type Fields } from "../../common/documents/field.ts";
import { parseDocumentInSteps } from "../../common/documents/parse.ts";
import { runToEnd } from "../../common/steps.ts";
import type { MachineAccess } from "../machine-access.ts";
import type { Services } from "../services.ts";

/** `active` is undefined until this instance knows the states of all instances, so that no table is empty for lack of knowledge. */
export async function pollWhileActive<T>(
  active: Services | undefined,
  signal: AbortSignal,
  poll: (machine: MachineAccess, ended: AbortSignal) => Promise<T>,
): Promise<T> {
  if (active === undefined) throw notActive();
  const ended = AbortSignal.any([active.signal, signal]);
  const response = await poll(active.machine, ended);
  // An instance without a master may have been replaced, and its answer would undo the changes of its successor.
  if (ended.aborted || active.isCutOff) throw notActive();
  return response;
}

/** An instance that is cut off refuses immediately, so that the agent tries another one. */
export function readAgentPoll<T>(active: Services | undefined, { method, body }: ApiRequest, maxBytes: number, read: (fields: Fields) => T): T {
  if (method !== "POST" || body.length > maxBytes) throw new MesarchError("invalid", `send a POST of at most ${maxBytes} bytes`);
  if (active === undefined || active.isCutOff) throw notActive();
  return new Field(runToEnd(parseDocumentInSteps(body))).object(read);
}

export function notActive(): MesarchError {
  return new MesarchError("unavailable", "this instance of the framework is not known to be active");
}
