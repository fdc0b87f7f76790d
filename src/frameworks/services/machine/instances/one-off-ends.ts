/** Keeps the result of a one-off command for its client. */
import type { OneOffView } from "../../views.ts";
import type { State } from "../state.ts";
import type { OneOff } from "./instance-state.ts";

/** A command that waits or has ended is forgotten when its client has not asked about it for this long. */
export const LEASE_MS = 15_000;

/** The first result stays. */
export function endOneOff(state: State, oneOff: OneOff, result: Omit<OneOffView, "state">): void {
  oneOff.result ??= { ...result, state: "ended" };
  state.deadlines.set(`oneOff:${result.taskId}`, state.now + LEASE_MS);
}
