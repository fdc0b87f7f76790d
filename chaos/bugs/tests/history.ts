/** Known mistakes that the tests of the history of changes must find. */
import type { TestBug } from "../known-bug.ts";

const ACROSS_TAKEOVERS = { testFile: "test/frameworks/change-history.test.ts", breaks: ["I94"] };
const IN_LEADER = { testFile: "test/core/master/stores/change-history.test.ts" };

export const historyBugs: readonly TestBug[] = [
  {
    ...ACROSS_TAKEOVERS,
    name: "history: a journal that is completed adds its entries again",
    file: "src/core/master/stores/change-history.ts",
    find: 'if (key !== "" && log',
    replace: 'if (key === "never" && log',
    title: "on 52 services",
  },
  {
    ...ACROSS_TAKEOVERS,
    name: "history: a repeated request has entries for what its first copy changed",
    file: "src/frameworks/services/recorded.ts",
    find: " && written.has(keys.service(id))",
    replace: "",
    title: "restart/shop",
  },
  {
    ...ACROSS_TAKEOVERS,
    name: "history: an entry is stored after its change",
    file: "src/frameworks/services/recorded.ts",
    find: "state.writes.push(write);",
    replace: "queueMicrotask(() => state.writes.push(write));",
    title: "secrets/key",
  },
  {
    ...IN_LEADER,
    name: "history: a command that changes nothing has an entry",
    file: "src/core/master/step/tx.ts",
    find: "!sameContent(record, previous[at])",
    replace: "record !== previous[at]",
    title: "a repetition under the next leader",
  },
  {
    ...IN_LEADER,
    name: "history: entries count as the growth of a store",
    file: "src/core/master/stores/calls.ts",
    find: "let growth = 0;",
    replace: "let growth = forHistory.length * 1_000;",
    title: "while etcd is full",
  },
];
