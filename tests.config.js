/**
 * AVA for `scripts/test`: what takes longest comes first, so that none of it is left alone at the end. Tests of whole clusters
 * wait for much of their time, so more files run at once than there are cores.
 */
import { readFileSync } from "node:fs";
import { availableParallelism } from "node:os";

const { ava } = JSON.parse(readFileSync(new URL("package.json", import.meta.url), "utf8"));
/** Each may be a cluster with its store. */
const MOST_AT_ONCE = 12;
const FIRST = [
  "test/e2e/application",
  "test/e2e/volume-copies",
  "test/e2e/patroni",
  "test/e2e/project",
  "test/e2e/setup",
  "test/chaos/sim/seeds",
  "test/e2e/telemetry",
  "scripts/runner/together",
  "test/e2e/on-one-cluster",
  "test/e2e/faults",
  "test/e2e/restore",
  "test/core/master/short-steps",
];

const place = (file) => {
  const found = FIRST.findIndex((name) => file.includes(name));
  return found < 0 ? FIRST.length : found;
};

export default {
  ...ava,
  concurrency: Math.min(availableParallelism() + 3, MOST_AT_ONCE),
  sortTestFiles: (a, b) => place(a) - place(b),
};
