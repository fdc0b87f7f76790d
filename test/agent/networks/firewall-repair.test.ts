import test from "ava";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import type { Clock } from "../../../src/util/async/clock.ts";
import { type FirewallEvents, watchFirewall } from "../../../src/agent/networks/firewall-repair.ts";
import { IsolatedHost } from "./isolated-host.ts";

const [A, B] = ["a".repeat(32), "b".repeat(32)];
const published = { name: "bridge", ports: [{ host: 31000, container: 80, protocol: "tcp" }] } as const;

const RELOADS = {
  "the NAT table is flushed": "iptables -t nat -F",
  "all rules and chains are deleted": "for table in nat filter; do iptables -t $table -F; iptables -t $table -X; done",
  "only the built-in chains are flushed": "for chain in PREROUTING OUTPUT POSTROUTING; do iptables -t nat -F $chain; done; iptables -F FORWARD",
};

for (const [name, reload] of Object.entries(RELOADS)) {
  test.serial.skipIf(IsolatedHost.missing)(`published ports and masquerading are restored by a later agent process after ${name}`, async (t) => {
    await using host = await IsolatedHost.make();
    const other = await host.neighbour("10.9.0.1", "10.9.0.2");
    // Without this route the neighbour can answer only masqueraded connections.
    await host.output("nsenter", `--net=${other.namespace}`, "ip", "route", "del", "default");
    await host.output("iptables", "-P", "FORWARD", "DROP");
    const first = host.agent();
    const [a, b] = [await first.join(A, [published]), await first.join(B, [{ name: "bridge", ports: [] }])];
    await Promise.all([host.serve(a, 80, "hello"), host.serve(other, 80, "from elsewhere")]);
    const rules = async (): Promise<string[]> =>
      (await host.output("sh", "-c", "{ iptables -S; iptables -t nat -S; } | grep -v MESARCH-")).split("\n").sort();
    const before = await rules();
    t.deepEqual(await first.repairFirewall(), { restored: 0 });
    await first.kill();

    await host.output("sh", "-c", reload);
    await t.throwsAsync(host.readFrom(other, "10.9.0.1", 31000), { message: /refused/ });
    const second = host.agent();
    t.deepEqual(await second.repairFirewall(), { restored: 2 });
    t.is(await host.readFrom(other, "10.9.0.1", 31000), "hello");
    t.is(await host.readFrom(undefined, "127.0.0.1", 31000), "hello");
    t.is(await host.readFrom(b, "10.9.0.2", 80), "from elsewhere");
    t.deepEqual(await rules(), before);
    t.deepEqual(await second.repairFirewall(), { restored: 0 });

    await Promise.all([second.leave(A), second.leave(B)]);
    t.deepEqual(await second.repairFirewall(), { restored: 0 });
    t.deepEqual(await host.leftovers(), []);
  });
}

test.serial.skipIf(IsolatedHost.missing)("a plugin that keeps its rules elsewhere is run again with a backoff", async (t) => {
  await using host = await IsolatedHost.make();
  await host.plugin("firewall", `[ "$CNI_COMMAND" = ADD ] || exit 0; echo >> added; echo '{"ips": [{"address": "10.1.1.1/24"}]}'`);
  await host.configure("elsewhere.conf", { name: "elsewhere", type: "firewall" });
  const agent = host.agent();
  await agent.join(A, [{ name: "elsewhere", ports: [] }]);
  for (let poll = 0; poll < 16; poll += 1) t.deepEqual(await agent.repairFirewall(), { restored: 0 });
  t.is((await readFile(join(host.directory, "added"), "utf8")).length, 1 + 4, "the join, and polls 0, 2, 5 and 10");
});

test("the watch reports each repair, and consecutive failures once", async (t) => {
  const stop = new AbortController();
  const results: FirewallEvents[] = [{ restored: 0 }, { restored: 0, error: "first" }, { restored: 0, error: "second" }, { restored: 3 }];
  const reported: unknown[] = [];
  const clock = { after: (_: number, fire: () => void) => (setImmediate(fire), () => {}) } as unknown as Clock;
  const repair = async (): Promise<FirewallEvents> => {
    if (results.length === 0) stop.abort(new Error("stopped"));
    return results.shift() ?? { restored: 1 };
  };
  const report = (event: unknown): void => void reported.push(event);
  await t.throwsAsync(watchFirewall({ repair, clock, onRestored: report, onError: report }, stop.signal), { message: "stopped" });
  t.deepEqual(reported, ["first", 3]);
});
