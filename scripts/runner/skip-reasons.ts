/** AVA loads this into each test file's process. Its skips have no reasons, so this makes `skipIf("runc")` add one to the title. */
import test from "ava";
import { SKIP_TITLE } from "./skips.ts";

for (const chain of [test, test.serial]) {
  const skipIf = (missing: string | undefined): unknown => {
    if (missing === undefined) return chain;
    if (typeof missing !== "string") throw new TypeError("skipIf takes the name of a missing prerequisite, or undefined");
    return (title: string) => chain.skip(`${title}${SKIP_TITLE}${missing}`, () => {});
  };
  Object.assign(chain, { skipIf });
}
