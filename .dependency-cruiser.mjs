/** For use by hand: `depcruise src`. The rules, and why, are in scripts/check/layers.ts. */
import { lintConfiguration } from "./scripts/check/layers.ts";

export default lintConfiguration();
