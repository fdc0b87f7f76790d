import test from "ava";
import { changesText, reportForOutput } from "../../src/cli/services/views.ts";

test("the values that a framework of release 0.9.0 reports are hidden, and their fields are named", (t) => {
  const differences = [
    { field: "env.PASSWORD", from: "old", to: "new" },
    { field: "env.COMPOSE_SECRETS_DIGEST", from: "1", to: "2" },
    { field: "cmd", to: "serve --password new" },
    { field: "mem", from: 32, to: 64 },
  ];
  const report = reportForOutput({ version: "", warnings: [], changes: [{ id: "/web", action: "restart", differences }] });
  t.notRegex(JSON.stringify(report), /old|new/);
  t.deepEqual(changesText(report).split("\n").slice(1, -1), [
    "  env.PASSWORD: (hidden) -> (hidden)",
    "  its secrets have changed",
    '  cmd: (none) -> "serve (hidden)"',
    "  mem: 32 -> 64",
  ]);
});
