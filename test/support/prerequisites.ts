/**
 * The prerequisites of tests. A missing prerequisite is a string that completes "needs …", and one that is met is undefined.
 * Combine them with `??`, and pass the result to `test.skipIf`, which reports it (scripts/runner/skip-reasons.ts).
 */
import type { ExecutionContext } from "ava";
import { SKIP_LOG } from "../../scripts/runner/skips.ts";

export function missingUnless(isMet: boolean, prerequisite: string): string | undefined {
  return isMet ? undefined : prerequisite;
}

export const Root = { missing: missingUnless(process.getuid?.() === 0, "root") };
export const Linux = { missing: missingUnless(process.platform === "linux", "Linux") };

/** For a prerequisite that only the running test can check: `return skip(t, "…")`. `scripts/test` counts the test as skipped. */
export function skip(t: ExecutionContext, prerequisite: string): void {
  t.log(`${SKIP_LOG}${prerequisite}`);
  t.pass();
}
