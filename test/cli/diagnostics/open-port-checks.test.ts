import test from "ava";
import { checkOpenPorts, checkUpgradedPorts } from "../../../src/cli/diagnostics/open-port-checks.ts";
import { INSTANCE_LABEL } from "../../../src/core/model/labels.ts";
import { commandTask } from "../../../src/sdk/index.ts";

const view = (frameworkName: string, name: string, more: object = {}): any => ({
  frameworkName,
  record: { info: { ...commandTask({ name, command: "true" }), ...more } },
});

test("19.6 an agent that cannot close ports fails the check, and one that cannot be read does not pass it", (t) => {
  t.deepEqual(checkOpenPorts([{ name: "a", report: { tasks: [] } }]), []);
  const findings = checkOpenPorts([
    { name: "a", report: { problem: "the host lacks the package nftables", tasks: [{ name: "lb", framework: "marathon", ports: ["80/tcp"] }] } },
    { name: "b", report: "earlier" },
    { name: "c", report: new Error("timed out") },
  ]);
  t.like(findings, [{ status: "failure" }, { status: "warning" }, { status: "warning" }, { status: "skipped" }]);
  t.regex(findings[0]!.message, /agent of a .*nftables/);
  t.regex(findings[1]!.message, /lb of marathon on a \(80\/tcp\)/);
});

test("19.6 before an upgrade, the work on the host's network is named, unless it is closed or declared already", (t) => {
  const tasks = [
    view("marathon", "lb"),
    view("marathon", "declared"),
    view("marathon", "bridged", { container: { networkInfos: [{ name: "bridge", portMappings: [], ipAddresses: [], groups: [] }] } }),
    view("shop", "tenant", { command: { user: "mesarch-t-shop" } }),
    view("services", "proxy", { labels: { labels: [{ key: INSTANCE_LABEL, value: "/proxy #0" }] }, discovery: {} }),
  ];
  const publicPorts = { entries: [{ framework: "marathon", taskName: "declared", ports: ["80"] }] };
  const named = checkUpgradedPorts(tasks, { publicPorts } as never).map(({ message }) => message.split(": ").at(-1));
  t.deepEqual(named, ["lb of marathon", "/proxy"]);
});
