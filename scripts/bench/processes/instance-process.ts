/** One instance of a framework. Argument: the masters. It reports when it is a standby, and when its first write of a term is durable. */
import { campaign } from "../../../src/sdk/index.ts";

export type InstanceReport = "standby" | "active";

const report = (message: InstanceReport): void => void process.send?.(message);
const instance = campaign({ masters: process.argv[2]!, framework: { name: "standbys" }, onStandby: () => report("standby") });
process.on("disconnect", () => process.exit(0));
process.once("SIGTERM", () => void instance.close().then(() => process.exit(0)));

for await (const { store, session } of instance) {
  await store.write([{ key: "pid", value: String(process.pid) }]);
  report("active");
  for await (const _ of session.events);
}
