/** Copies what the compiler does not: scripts and other files that programs in `dist` read at run time. */
import { chmodSync, copyFileSync, mkdirSync } from "node:fs";
import { basename, dirname, join } from "node:path";

const root = join(import.meta.dirname, "../..");
const assets = [
  "src/agent/containers/monitor/monitor.sh",
  "src/agent/containers/monitor/posix-monitor.sh",
  "src/agent/containers/io/log-copier.sh",
  "src/agent/containers/systemd/keeper.sh",
  "src/agent/containers/systemd/stop-runs.sh",
  "src/agent/fetcher/fetch.sh",
];

for (const asset of assets) {
  // Modules look for them beside themselves, also where bundle.js puts them.
  for (const target of [join(root, "dist", asset), ...["bundle", "chaos"].map((bundle) => join(root, "dist/src", bundle, basename(asset)))]) {
    mkdirSync(dirname(target), { recursive: true });
    copyFileSync(join(root, asset), target);
  }
}
copyFileSync(join(root, "chaos/real/actors/witness.sh"), join(root, "dist/src/chaos/witness.sh"));
chmodSync(join(root, "dist/src/cli/main.js"), 0o755);
