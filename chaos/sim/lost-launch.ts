/** Partitions an agent during a launch, and resets its connections before healing, so that the agent never receives the launch. */
import type { FrameworksWorld } from "./actors/frameworks.ts";
import { hostOf } from "./world/network.ts";

/** Long enough for the master to respond to the launch, and for the framework to react. */
const PARTITION_MS = 1_000;

/** Whether the partition would end before the fault phase does. */
export function mayLoseLaunch({ time, healAt }: FrameworksWorld): boolean {
  return time.now + PARTITION_MS < healAt;
}

export function loseLaunch({ time, network, masters, write }: FrameworksWorld, agent: string): void {
  const hosts = masters.map(hostOf);
  const paths = hosts.flatMap(
    (master) =>
      [
        [agent, master],
        [master, agent],
      ] as const,
  );
  const record = (on: boolean): void =>
    write({ actor: "nemesis", kind: "fault", op: "fault", value: { name: "loseLaunch", targets: paths.map(([from, to]) => `${from}>${to}`), on } });
  for (const [from, to] of paths) network.cut(from, to);
  record(true);
  time.after(PARTITION_MS, () => {
    for (const master of hosts) network.reset(master, agent);
    for (const [from, to] of paths) network.heal(from, to);
    record(false);
  });
}
