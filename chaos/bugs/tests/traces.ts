/** Known mistakes that the tests of traced requests and lost hosts must find. */
import type { TestBug } from "../known-bug.ts";

const MARKS = { file: "src/ingress/haproxy/trace-marks.ts", testFile: "test/ingress/haproxy/spans.test.ts", title: "an outside client cannot force" };
const TRACES = "src/frameworks/services/features/traces";
const IN_LOSSES = { testFile: "test/frameworks/services/features/traces/host-losses.test.ts" };

export const traceBugs: readonly TestBug[] = [
  {
    name: "a service's new owner sees the failed requests of the previous one",
    file: "src/frameworks/services/features/requests/endpoints.ts",
    find: "owners.get(service) === owner",
    replace: "owners.has(service)",
    testFile: "test/frameworks/services/features/requests/endpoints.test.ts",
    title: "an id is no permission",
  },
  {
    name: "a flood of failures takes the reserve of its owner's other services",
    file: "src/ingress/failures/failure-budget.ts",
    find: "this.#services.take(service, now) && ",
    replace: "",
    testFile: "test/ingress/failures/request-recorder.test.ts",
    title: "a flood is counted and thinned",
  },
  {
    ...MARKS,
    name: "a trace's mark counts from any address",
    find: ")}) -m found }`;\nconst SIGNATURE",
    replace: ")},outside) -m found }`;\nconst SIGNATURE",
  },
  { ...MARKS, name: "a trace's mark needs no signature", find: "strcmp(txn.mark) eq 0", replace: "strcmp(txn.mark) -m found" },
  {
    ...IN_LOSSES,
    name: "a takeover begins a second trace for a lost host",
    file: `${TRACES}/machine/host-losses.ts`,
    find: 'state.put("", LOSS_PREFIX + loss.agentId, loss);',
    replace: "",
    title: "one loss is one trace",
  },
];
