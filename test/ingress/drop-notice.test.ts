import test from "ava";
import { isDropNotice } from "../../src/ingress/spans/lines.ts";

const HEADER = "<133>1 2027-01-01T00:00:00.000000+00:00 - haproxy 7 - - ";

test("the notice of dropped lines is recognized with and without the NUL that HAProxy 3.5 appends", (t) => {
  for (const text of ["1 event dropped", "12 events dropped", "1 event dropped\0", "12 events dropped\0"]) t.true(isDropNotice(HEADER + text));
  t.false(isDropNotice(`${HEADER}[ 12 events dropped ]`));
});
