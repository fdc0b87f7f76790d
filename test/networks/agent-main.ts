/** Stands for an agent: does with its networks what each line of its input says, and answers with a line. See own-host.ts. */
import { flushCompileCache } from "node:module";
import { createInterface } from "node:readline";
import { toMesarchError } from "../../src/base/errors.ts";
import { type NetworksOptions, openNetworks } from "../../src/networks/networks.ts";

// Node would do that as it exits, but this process is killed.
flushCompileCache();
const networks = openNetworks(JSON.parse(process.argv[2]!) as NetworksOptions);

for await (const line of createInterface(process.stdin)) {
  const [id, method, ...given] = JSON.parse(line) as [number, keyof typeof networks, ...unknown[]];
  (networks[method] as (...given: unknown[]) => Promise<unknown>)(...given).then(
    (value) => console.log(JSON.stringify({ id, value })),
    (error: unknown) => {
      const { code, message, remedy } = toMesarchError(error);
      console.log(JSON.stringify({ id, error: { code, message, remedy } }));
    },
  );
}
