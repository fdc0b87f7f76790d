/**
 * What those who come and go may write (13.14). Whoever has a row is never held back here, so that a failover, in which all
 * come back at once, meets no bound. Newcomers pay for their rows out of an allowance, everybody's and their principal's own,
 * that fills again with time; one that is used up means: try again. So does too much that is left of frameworks that went.
 */
import { limits } from "../../model/bounds/limits.ts";
import type { MasterState } from "./state.ts";

interface Allowance {
  readonly left: number;
  /** Monotonic milliseconds. */
  readonly at: number;
}

/** By who shares it. */
export type Newcomers = Map<string, Allowance>;

/** Principals remembered; then all begin anew, and the common allowance is what holds. */
const PRINCIPALS = 1_000;

export function mayWriteFramework(state: MasterState, principal: string, bytes: number, now: number): boolean {
  const { newFrameworksBytes: all, newFrameworksBytesPerSecond: rate } = limits;
  if (state.newcomers.size > PRINCIPALS) for (const key of state.newcomers.keys()) if (key.startsWith("by ")) state.newcomers.delete(key);
  // Where nobody is asked who they are, all are one.
  const shares = principal === "" ? [] : [{ key: `by ${principal}`, size: all / 4, rate: rate / 4 }];
  return spend(state.newcomers, [{ key: "frameworks", size: all, rate }, ...shares], bytes, now);
}

/** Why no new framework of this principal is taken: nobody who is away ends before its time to make room. */
export function whyNoRoom({ idleBytes }: MasterState, principal: string): string | undefined {
  const all = [...idleBytes.values()].reduce((sum, bytes) => sum + bytes, 0);
  const own = principal === "" ? 0 : (idleBytes.get(principal) ?? 0);
  if (all <= limits.idleFrameworksBytes && own <= limits.idleFrameworksBytes / 4) return undefined;
  const whose = all > limits.idleFrameworksBytes ? "" : ` of ${principal.slice(0, 100)}`;
  return (
    `new frameworks${whose} must wait: disconnected frameworks without tasks take up too much space in the registry. ` +
    "Remove those that are no longer needed: `mesarch framework list`, `mesarch framework teardown ID`"
  );
}

export function mayWriteAgent(state: MasterState, bytes: number, now: number): boolean {
  const share = { key: "agents", size: limits.newAgentsBytes, rate: limits.newAgentsBytesPerSecond };
  return spend(state.newcomers, [share], bytes, now);
}

/** From all shares or none. */
export function spend(newcomers: Newcomers, shares: readonly { key: string; size: number; rate: number }[], bytes: number, now: number): boolean {
  const left = shares.map(({ key, size, rate }) => {
    const before = newcomers.get(key);
    return before === undefined ? size : Math.min(size, before.left + ((now - before.at) / 1000) * rate);
  });
  if (left.some((amount) => amount < bytes)) return false;
  shares.forEach(({ key }, i) => newcomers.set(key, { left: left[i]! - bytes, at: now }));
  return true;
}
