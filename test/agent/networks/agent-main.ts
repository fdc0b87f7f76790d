/** A fake agent process: each input line calls a method of `HostNetworks`, and each result is printed as a line. See isolated-host.ts. */
import { flushCompileCache } from "node:module";
import { createInterface } from "node:readline";
import { toMesarchError } from "../../../src/util/base/errors.ts";
import { type NetworksOptions, openNetworks } from "../../../src/agent/networks/networks.ts";

// Node flushes the cache on exit, but this process is killed.
flushCompileCache();
const networks = openNetworks(JSON.parse(process.argv[2]!) as NetworksOptions);

for await (const line of createInterface(process.stdin)) {
  const [id, method, ...args] = JSON.parse(line) as [number, keyof typeof networks, ...unknown[]];
  (networks[method] as (...args: unknown[]) => Promise<unknown>)(...args).then(
    (value) => console.log(JSON.stringify({ id, value })),
    (error: unknown) => {
      const { code, message, remedy } = toMesarchError(error);
      console.log(JSON.stringify({ id, error: { code, message, remedy } }));
    },
  );
}
