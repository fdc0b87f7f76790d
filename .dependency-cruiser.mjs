/** For use by hand: `depcruise src`. The rules, and why, are in scripts/check/layers.ts. */
import { lintConfiguration } from "./scripts/check/layer-rules.ts";

export default lintConfiguration();
