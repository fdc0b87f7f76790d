/** The warnings of `service errors`. */
import test from "ava";
import { gapWarnings } from "../../../src/cli/services/errors.ts";

test("an ingress is named if it restarted or fell behind after the oldest listed failure", (t) => {
  const ingresses = [
    { host: "h1", since: 1_000 },
    { host: "h2", since: 5_000 },
  ];
  const warningsFor = (...times) => gapWarnings({ requests: times.map((endTime) => ({ endTime })), ingresses });
  t.regex(warningsFor(9_000, 2_000).join("\n"), /^warning: the ingress on h2 may lack failed requests from before \S+$/);
  t.deepEqual([warningsFor(9_000, 6_000), warningsFor()], [[], []]);
});
